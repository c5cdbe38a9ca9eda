package notify

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPostRepeatsOnlyWhatMayPassAndKeepsTheURLSecret(t *testing.T) {
	for _, test := range []struct {
		codes []int // 0 closes the connection
		want  string
	}{{[]int{204}, "<nil>"}, {[]int{503, 200}, "<nil>"}, {[]int{404}, "it answered 404"}, {[]int{302}, "it answered 302"}, {[]int{0, 0, 0}, "EOF"}} {
		codes := make(chan int, len(test.codes))
		for _, code := range test.codes {
			codes <- code
		}
		close(codes)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			code, isExpected := <-codes
			if body, _ := io.ReadAll(r.Body); !isExpected || string(body) != `{"text":"hello"}` {
				t.Errorf("%v: got %s; a request was expected: %v", test.codes, body, isExpected)
			}
			if code == 0 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(code)
		}))
		webhook, _ := Parse(server.URL + "/secret?secret")
		got := fmt.Sprint(webhook.Post(context.Background(), map[string]string{"text": "hello"}))
		server.Close()
		if !strings.Contains(got, test.want) || strings.Contains(got, "secret") || len(codes) > 0 {
			t.Errorf("%v: got %q with %d answers left, want %q", test.codes, got, len(codes), test.want)
		}
	}
}
