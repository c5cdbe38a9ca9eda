package update

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"hotupgrade.io/launcher/internal/control/client"
)

func TestEvaluate(t *testing.T) {
	up := map[string]string{"status": "UP"}
	for _, test := range []struct {
		expected   map[string]string
		code       int
		body, want string
	}{
		{up, 200, `{"status":"UP","more":[1]}`, "<nil>"},
		{up, 200, `{"status":"DOWN"}`, `status is "DOWN", expected UP`},
		{up, 200, `{"status":"up"}`, `status is "up", expected UP`},
		{up, 200, `{"db":{"status":"UP"}}`, "status is null, expected UP"},
		{up, 200, `{"status":["UP"]}`, `status is ["UP"], expected UP`},
		{up, 200, `UP`, "answered no JSON"},
		{up, 503, `{"status":"UP"}`, "answered 503, expected 200 to 399"},
		{nil, 399, ``, "<nil>"},
		{map[string]string{"db.ready": "true", "n": "2"}, 200, `{"db":{"ready":true},"n":2.0}`, "<nil>"},
		{map[string]string{"db.ready": "true"}, 200, `{"db":7}`, "db.ready is null, expected true"},
	} {
		if got := fmt.Sprint(evaluate(test.expected, test.code, []byte(test.body))); got != test.want {
			t.Errorf("%d %s: got %q, want %q", test.code, test.body, got, test.want)
		}
	}
}

func TestProbeFollowsRedirectsOnlyToTheSameAddress(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/health", redirectTo("/health/"))
	mux.Handle("/login", redirectTo("http://127.0.0.1:1/"))
	mux.HandleFunc("/health/", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		fmt.Fprint(w, "UP")
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	connect := func() (client.Connection, error) { return net.Dial("tcp", server.Listener.Addr().String()) }
	for path, want := range map[string]string{"/health": "200 UP <nil>", "/login": "302  <nil>"} {
		h := health{expected: map[string]string{"status": "UP"}}
		h.url, _ = client.ParseProbe(server.URL + path)
		code, body, err := h.ask(connect, time.Now().Add(time.Minute))
		if got := fmt.Sprintf("%d %s %v", code, body, err); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestVerdicts(t *testing.T) {
	for _, test := range []struct {
		probes        string
		isOver        bool
		before, after verdict
	}{
		{"+", false, undecided, undecided}, {"++", false, passed, undecided}, {"+-+", false, undecided, undecided},
		{"--+--", false, undecided, undecided}, {"+---", false, undecided, failed},
		{"-+", true, undecided, passed}, {"++-", true, failed, undecided},
	} {
		var s streak
		for _, probe := range test.probes {
			s = s.after(probe == '+')
		}
		if before, after := defaultHealth.beforeFlip(s, test.isOver), defaultHealth.afterFlip(s, test.isOver); before != test.before || after != test.after {
			t.Errorf("%+v: got %v and %v", test, before, after)
		}
	}
}
