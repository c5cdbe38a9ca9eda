package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
)

// runCheck is a probe of kind exec: `server check URL`.
func runCheck(url string) {
	response, err := http.Get(url)
	if err != nil {
		log.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		fmt.Println("the check of", version, "got", response.StatusCode)
		os.Exit(1)
	}
}

// serveGRPCHealth adds gRPC's health service, with the services "ready" and "live".
func serveGRPCHealth(server *http.Server) {
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	http.HandleFunc("POST /grpc.health.v1.Health/Check", func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		_, name, _ := bytes.Cut(request, []byte{0x0a})
		healthy, known := map[string]bool{"ready": isReady(), "live": isAlive()}[strings.TrimLeft(string(name), "\x04\x05")]
		w.Header().Set("Content-Type", "application/grpc")
		if !known {
			w.Header().Set("Grpc-Status", "5")
			return
		}
		_, _ = io.WriteString(w, "\x00\x00\x00\x00\x02\x08"+map[bool]string{true: "\x01", false: "\x02"}[healthy])
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	})
}

func isReady() bool { return behaviour != "sick" }
func isAlive() bool { return behaviour != "dead" && (behaviour != "wedged" || served.Load() == 0) }
