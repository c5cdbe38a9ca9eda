// Command quic is an ordinary QUIC server without any code of hotupgrade, and its client.
//
// quic serve HOST:PORT answers each stream with the version. quic hold HOST:PORT opens a connection, and
// sends a request for each line of its standard input.
package main

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"math/big"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/quic-go/quic-go"
)

var version = "v1" // set by -ldflags "-X main.version=..."

const (
	protocol = "hotupgrade-test"
	patience = 15 * time.Second // a client doubles its pause each time that it repeats a packet
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: quic serve|hold HOST:PORT")
	}
	var err error
	switch os.Args[1] {
	case "serve":
		err = serve(os.Args[2])
	case "hold":
		err = hold(os.Args[2])
	default:
		err = fmt.Errorf("cannot %s: serve or hold is right", os.Args[1])
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(at string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	certificate, err := ownCertificate()
	if err != nil {
		return err
	}
	listener, err := quic.ListenAddr(at, &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{protocol}}, nil)
	if err != nil {
		return err
	}
	defer listener.Close()
	for {
		connection, err := listener.Accept(ctx)
		if err != nil {
			time.Sleep(2 * time.Second) // the context was cancelled; open connections are still answered
			return nil
		}
		go answer(ctx, connection)
	}
}

func answer(ctx context.Context, connection *quic.Conn) {
	for {
		stream, err := connection.AcceptStream(context.Background())
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, stream)
		if ctx.Err() == nil {
			_, _ = fmt.Fprintln(stream, version)
		} else {
			_, _ = fmt.Fprintln(stream, version, "stops")
		}
		_ = stream.Close()
	}
}

func hold(at string) error {
	connection, err := quic.DialAddr(context.Background(), at, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}}, nil)
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		said, err := ask(connection)
		if err != nil {
			return err
		}
		fmt.Print(said)
	}
	return connection.CloseWithError(0, "")
}

func ask(connection *quic.Conn) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	stream, err := connection.OpenStreamSync(ctx)
	if err != nil {
		return "", err
	}
	_ = stream.SetDeadline(time.Now().Add(patience))
	if err := stream.Close(); err != nil {
		return "", err
	}
	said, err := io.ReadAll(stream)
	return string(said), err
}

func ownCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	raw, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: key}, err
}
