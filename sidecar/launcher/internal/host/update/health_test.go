package update

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/control/probetest"
	"hotupgrade.io/launcher/internal/protocol"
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

func probeAt(address string, expected map[string]string) (err error) {
	h := health{timeout: probetest.Timeout, expected: expected}
	if h.url, err = client.ParseProbe("http://" + address); err != nil {
		return err
	}
	g := protocol.ProcessGeneration{Number: 2, Sockets: []protocol.SocketStatus{{Address: address, ProbePath: address}}}
	return h.probe(&protocol.LauncherStatus{Generations: []protocol.ProcessGeneration{g}}, g.Number)
}

func TestProbeAgreesWithTheKubelet(t *testing.T) {
	probetest.RunOnHost(t, func(address string) error { return probeAt(address, nil) })
}

func TestProbeReadsALongBodyAfterARedirect(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/", redirectTo("/health"))
	mux.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) {
		for range 10 { // each becomes a chunk
			fmt.Fprint(w, strings.Repeat(" ", client.KubeletBodyBytes))
		}
		fmt.Fprint(w, `{"status": "UP"}`)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	if err := probeAt(server.Listener.Addr().String(), map[string]string{"status": "UP"}); err != nil {
		t.Error(err)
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
