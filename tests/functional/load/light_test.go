package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func lightRun(t *testing.T, s settings) Report {
	t.Helper()
	l, err := newLight(s)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return l.run(ctx)
}

func TestLightLoadCountsAnswersByTheirVersion(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "v7\n") }))
	defer server.Close()
	r := lightRun(t, settings{url: server.URL, concurrency: 3, requests: 50, timeout: time.Minute})
	if r.Requests != 50 || r.Failed != 0 || r.Versions["v7"] != 50 || len(r.Answers) != 50 {
		t.Errorf("%+v", r)
	}
}

func TestLightLoadKeepsItsRate(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	r := lightRun(t, settings{url: server.URL, concurrency: 8, requests: 51, rate: 500, timeout: time.Minute})
	if r.Failed != 0 || r.Seconds < 0.1 {
		t.Errorf("51 requests at 500 a second, none before it is due: %+v", r)
	}
}

func TestLightLoadNamesWhatFailed(t *testing.T) {
	for name, answer := range map[string]string{
		"closed":     "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut",
		"status 503": "HTTP/1.1 503 No\r\nContent-Length: 0\r\n\r\n",
		"timeout":    "",
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			defer connection.Close()
			_, _ = connection.Read(make([]byte, 1024))
			if _, _ = io.WriteString(connection, answer); answer == "" {
				<-t.Context().Done()
			}
		}()
		timeout := time.Minute
		if answer == "" {
			timeout = 200 * time.Millisecond
		}
		r := lightRun(t, settings{url: "http://" + listener.Addr().String(), concurrency: 1, requests: 1, timeout: timeout})
		if r.Failed != 1 || r.Errors[name] != 1 {
			t.Errorf("%s: %+v", name, r)
		}
		_ = listener.Close()
	}
	r := lightRun(t, settings{url: "http://127.0.0.1:1", concurrency: 1, requests: 1, timeout: time.Minute})
	if r.Errors["refused"] != 1 {
		t.Errorf("refused: %+v", r)
	}
}

func TestLightLoadSaysWhatItCannotLoad(t *testing.T) {
	for _, url := range []string{"https://127.0.0.1:1/", "http://localhost/", "http://[::1"} {
		if _, err := newLight(settings{url: url}); err == nil || !strings.Contains(err.Error(), "cannot load") && !strings.Contains(err.Error(), "parse") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
