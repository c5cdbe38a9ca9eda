package client

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestProbeJudgesTheFinalResponse(t *testing.T) {
	const hints = "HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n"
	for answer, healthy := range map[string]bool{
		hints + hints + "HTTP/1.1 200 OK\r\n\r\n": true,
		hints + "HTTP/1.1 503 Busy\r\n\r\n":       false,
		hints:                                     false,
		"HTTP/1.1 101 Switching\r\n\r\nHTTP/1.1 200 OK\r\n": false,
	} {
		ours, server := net.Pipe()
		go func() {
			defer server.Close()
			_, _ = server.Read(make([]byte, 1024))
			_, _ = io.WriteString(server, answer)
		}()
		if err := (ProbeURL{}).get(ours, time.Minute, ""); (err == nil) != healthy {
			t.Errorf("%q: got %v", answer, err)
		}
	}
}
