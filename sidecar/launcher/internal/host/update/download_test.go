package update

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

var (
	digestA = strings.Repeat("a", 64)
	digestB = strings.Repeat("b", 64)
	digestC = strings.Repeat("c", 64)
)

func mustURL(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// sourceOf returns a source whose URL has a secret.
func sourceOf(t *testing.T, handler http.HandlerFunc) source {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s := defaultSource
	s.url, s.maxMiB = mustURL(t, server.URL+"/shop?signature=secret"), 1
	return s
}

func readAll(s source) (string, error) {
	d := s.open(context.Background())
	defer d.Close()
	raw, err := io.ReadAll(d)
	return string(raw), err
}

func redirectTo(location string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", location)
		w.WriteHeader(http.StatusFound)
	}
}

func hang(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, "half")
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

func TestFailedDownloadsSayWhyWithoutSecrets(t *testing.T) {
	for want, test := range map[string]struct {
		handler http.HandlerFunc
		change  func(*source)
	}{
		"FetchFailed: cannot download http://127.0.0.1": {handler: http.NotFound},
		"answered 404 Not Found":                        {handler: http.NotFound},
		"unexpected EOF":                                {handler: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }},
		"EOF":                                           {handler: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		"ArtifactTooLarge":                              {handler: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "2000000") }},
		"more than 1 MiB":                               {handler: func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2<<20)) }},
		"redirected 10 times":                           {handler: redirectTo("/again?secret")},
		"no valid Location":                             {handler: redirectTo("http://[secret")},
		"--stall-timeout":                               {hang, func(s *source) { s.stall = 20 * time.Millisecond }},
		"--download-timeout":                            {hang, func(s *source) { s.timeout = 20 * time.Millisecond }},
	} {
		s := sourceOf(t, test.handler)
		s.url.User = url.UserPassword("secret", "secret")
		if test.change != nil {
			test.change(&s)
		}
		if _, err := readAll(s); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q and no secret", err, want)
		}
	}
}

func TestTokenAndURLAreNotSentToAnotherServer(t *testing.T) {
	other := sourceOf(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "file", r.Header.Get("Authorization"), r.Referer())
	})
	s := sourceOf(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer token":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/shop":
			redirectTo("/moved")(w, r)
		default:
			redirectTo(other.url.String())(w, r)
		}
	})
	s.token = "token"
	if got, err := readAll(s); got != "file" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRedirectsDoNotLeaveTLS(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"https://a.test", "https://b.test"}: true, {"http://a.test", "https://b.test"}: true, {"http://a.test", "http://b.test"}: true,
		{"https://a.test", "http://a.test"}: false, {"https://a.test", "http://127.0.0.1"}: false, {"http://localhost", "http://b.test"}: false,
	} {
		if got := keepsProtection(mustURL(t, pair[0]), mustURL(t, pair[1])); got != want {
			t.Errorf("%v: got %v", pair, got)
		}
	}
}

func TestFindDigest(t *testing.T) {
	for text, want := range map[string]string{
		strings.ToUpper(digestA) + "\n":                                        digestA,
		digestA + "  other\n" + digestB + "  shop\n":                           digestB,
		digestA + " *shop\r\n":                                                 digestA,
		digestA + "  ./shop":                                                   digestA,
		digestA + "  dist/shop\n" + "nonsense  shop\n":                         digestA,
		digestA + "  arm64/shop\n" + digestB + "  dist/amd64/shop\n":           digestB,
		digestA + "  debug/shop\n" + digestB + "  shop\n":                      digestB,
		digestA + "  a/shop\n" + digestB + "  b/shop\n":                        "",
		digestA + "  workshop\n" + digestB + "  shop.sig\n":                    "",
		digestA + digestA + "  shop\n":                                         "",
		digestA + "  -\n":                                                      digestA,
		"\ufeff" + digestA + "\tshop":                                          digestA,
		"\xff\xfe" + strings.Join(strings.Split(digestA, ""), "\x00") + "\x00": digestA,
		"\xfe\xff\x00" + strings.Join(strings.Split(digestA, ""), "\x00"):      digestA,
		"SHA256 (shop) = " + digestA:                                           digestA,
		"SHA2-256(shop)= " + digestA:                                           digestA,
		"SHA3-256(shop)= " + digestA:                                           "",
		"SHA256 hash of shop:\r\n" + digestA + "\r\nCertUtil: done":            digestA,
		"SHA256 hash of other:\r\n" + digestA + "\r\nCertUtil: done":           "",
		"Algorithm Hash Path\r\nSHA256  " + digestA + `  C:\a b\shop  `:        digestA,
		"Hash : " + digestA + "\r\nPath : C:\\shop\r\n":                        digestA,
		"<html>": "",
	} {
		decoded, err := io.ReadAll(asText(strings.NewReader(text)))
		if got := findDigest(string(decoded), "/v2/amd64/shop"); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestFileName(t *testing.T) {
	for _, test := range [][3]string{
		{"/v2/shop-2.1?x=y", "", "shop-2.1"}, {"/download", "/srv/shop.jar", "shop.jar"}, {"/download", `C:\shop\shop.jar`, "shop.jar"},
		{"/", "", "program"}, {"/a/%2e%2e", "", "program"}, {"/a:stream", "", "program"},
	} {
		if got := fileName(mustURL(t, test[0]), test[1]); got != test[2] {
			t.Errorf("%q: got %q", test, got)
		}
	}
}
