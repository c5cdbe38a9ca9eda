package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"
)

func mixedLoad(t *testing.T, target, session string) *mixed {
	t.Helper()
	parsed, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	speak, err := dialectOf(parsed, session)
	if err != nil {
		t.Fatal(err)
	}
	return &mixed{address: parsed.Host, speak: speak, timeout: time.Minute, once: true, notes: newNotes()}
}

// lineServer answers each connection with the handler, then closes it.
func lineServer(t *testing.T, handle func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			handle(conn)
			_ = conn.Close()
		}
	}()
	return "line://" + listener.Addr().String()
}

func TestUploadAndKeepAliveAreAnswered(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer server.Close()
	m := mixedLoad(t, server.URL, "stream")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	m.notes.kinds = []kind{kindUpload, kindNew}
	m.connection(ctx, kindUpload)
	m.connection(ctx, kindNew)
	r := m.notes.report()
	if r.Kinds[kindUpload].Answers != 1 || r.Kinds[kindNew].Answers != 1 || len(r.Events) != 0 {
		t.Fatalf("got %+v", r)
	}
}

func TestSessionThatTheServerEndsIsCut(t *testing.T) {
	target := lineServer(t, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 16))
		fmt.Fprint(conn, "pong\n")
		_, _ = conn.Read(make([]byte, 16))
	})
	r := mixedLoad(t, target, "").run(context.Background(), map[kind]int{kindSession: 1})
	if r.Kinds[kindSession].Failed["cut"] != 1 {
		t.Fatalf("got %+v", r)
	}
}

func TestConnectionThatIsClosedUnansweredIsNoSessionCut(t *testing.T) {
	target := lineServer(t, func(conn net.Conn) { _, _ = conn.Read(make([]byte, 16)) })
	r := mixedLoad(t, target, "").run(context.Background(), map[kind]int{kindSession: 1})
	if r.Kinds[kindSession].Failed["closed"] != 1 {
		t.Fatalf("got %+v", r)
	}
}

func TestIdleConnectionThatTheServerClosesIsNoFailure(t *testing.T) {
	target := lineServer(t, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 16))
		fmt.Fprint(conn, "pong\n")
	})
	r := mixedLoad(t, target, "").run(context.Background(), map[kind]int{kindKeepAlive: 1})
	if len(r.Kinds[kindKeepAlive].Failed) != 0 || len(r.Events) != 1 || r.Events[0].What != "idle closed" {
		t.Fatalf("got %+v", r)
	}
}

func TestServerThatClosesAtTheNextRequestIsNoticed(t *testing.T) {
	target := lineServer(t, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 16))
		fmt.Fprint(conn, "pong\n")
		_, _ = conn.Read(make([]byte, 16))
	})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	r := mixedLoad(t, target, "").run(ctx, map[kind]int{kindKeepAlive: 1})
	if r.Kinds[kindKeepAlive].Failed["raced"] != 1 {
		t.Fatalf("got %+v", r)
	}
}

func TestKindsAreReadOrRefused(t *testing.T) {
	if got, err := parseKinds("new=2,session=1"); err != nil || got[kindNew] != 2 || got[kindSession] != 1 {
		t.Fatalf("got %v, %v", got, err)
	}
	for _, wrong := range []string{"", "new", "new=0", "old=1", "new=65"} {
		if _, err := parseKinds(wrong); err == nil {
			t.Errorf("%q was taken", wrong)
		}
	}
}
