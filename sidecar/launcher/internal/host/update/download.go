package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A source is a file behind a URL, with the bounds of its download.
type source struct {
	url     *url.URL
	token   string // only for the scheme, host and port of url
	maxMiB  int64
	timeout time.Duration
	stall   time.Duration
}

var defaultSource = source{maxMiB: 1024, timeout: 10 * time.Minute, stall: 30 * time.Second}

// transport uses the proxy variables. It decompresses nothing, because a digest is that of the bytes on the server.
var transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableCompression: true, DisableKeepAlives: true}

var errTooLarge = errors.New("too large")

// A download reads a source. It sends the request at the first Read, so a file that is staged already costs none. Each
// error is a *failure.
type download struct {
	source
	ctx      context.Context
	cancel   context.CancelCauseFunc
	deadline *time.Timer
	body     io.ReadCloser
	size     int64
}

func (s source) open(ctx context.Context) *download {
	d := &download{source: s}
	d.ctx, d.cancel = context.WithCancelCause(ctx)
	d.deadline = d.failAfter(s.timeout, "it took more than %v (--download-timeout)")
	return d
}

func (d *download) failAfter(limit time.Duration, format string) *time.Timer {
	return time.AfterFunc(limit, func() { d.cancel(fmt.Errorf(format, limit)) })
}

func (d *download) Read(chunk []byte) (n int, err error) {
	defer d.failAfter(d.stall, "nothing arrived for %v (--stall-timeout)").Stop()
	if d.body == nil {
		err = d.request()
	}
	if err == nil {
		n, err = d.body.Read(chunk)
		d.size += int64(n)
		err = cmp.Or(d.checkSize(d.size), err)
	}
	if err == nil || err == io.EOF && d.body != nil {
		return n, err
	}
	if err == errTooLarge {
		return n, fail(reasonTooLarge, "cannot download %s: it has more than %d MiB", withoutSecrets(d.url), d.maxMiB)
	}
	return n, fail(reasonDownload, "cannot download %s: %v", withoutSecrets(d.url), cmp.Or(context.Cause(d.ctx), err))
}

func (d *download) Close() {
	d.deadline.Stop()
	d.cancel(nil)
	if d.body != nil {
		_ = d.body.Close()
	}
}

func (d *download) request() error {
	response, err := get(d.ctx, d.url, d.send)
	if err != nil {
		return err
	}
	d.body = response.Body
	switch code := response.StatusCode; {
	case slices.Contains(redirects, code):
		return errors.New("it redirects to a URL without TLS")
	case code != http.StatusOK:
		return fmt.Errorf("the server answered %d %s", code, http.StatusText(code))
	}
	return d.checkSize(response.ContentLength)
}

func (d *download) send(request *http.Request) (*http.Response, error) {
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	} else if d.token != "" && isSameOrigin(request.URL, d.url) {
		request.Header.Set("Authorization", "Bearer "+d.token)
	}
	return transport.RoundTrip(request)
}

func (d *download) checkSize(size int64) error {
	if size > d.maxMiB<<20 {
		return errTooLarge
	}
	return nil
}

// digestFrom downloads a list of digests, and returns that of s.
func (s source) digestFrom(ctx context.Context, sums *url.URL) (string, error) {
	list := source{url: sums, maxMiB: 1, timeout: s.timeout, stall: s.stall}
	if isSameOrigin(sums, s.url) {
		list.token = s.token
	}
	d := list.open(ctx)
	defer d.Close()
	text, err := io.ReadAll(asText(d))
	if err != nil {
		return "", err
	}
	name := path.Base(s.url.Path)
	if digest := findDigest(string(text), s.url.Path); digest != "" {
		return digest, nil
	}
	return "", fail(reasonDownload, "%s has no digest for %q, or several; the output of sha256sum is right", withoutSecrets(sums), name)
}

var plainName = regexp.MustCompile(`^\w[\w.+-]{0,99}$`)

// fileName returns the name for the staged file. That of a replaced word comes first: an interpreter looks at the
// extension.
func fileName(u *url.URL, replaces string) string {
	for _, text := range []string{replaces, u.Path} {
		if name := text[strings.LastIndexAny(text, `/\`)+1:]; plainName.MatchString(name) {
			return name
		}
	}
	return "program"
}

const maxRequests = 10 // in one chain of redirects

var redirects = []int{http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect}

func parseURL(what, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, fmt.Errorf("%s must be valid, and begin with http:// or https://", what)
	}
	return u, nil
}

// withoutSecrets leaves out the user, the password and the query, which has the signature of a signed URL.
func withoutSecrets(u *url.URL) string { return u.Scheme + "://" + u.Host + u.EscapedPath() }

// isProtected reports whether nobody on the network can read or change a request to u.
func isProtected(u *url.URL) bool {
	address, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Hostname() == "localhost" || address.IsLoopback()
}

// keepsProtection reports whether a redirect leads to a URL that is as well protected.
func keepsProtection(from, to *url.URL) bool {
	return to.Scheme == "https" || from.Scheme == "http" && (isProtected(to) || !isProtected(from))
}

func isSameOrigin(a, b *url.URL) bool {
	return a.Scheme == b.Scheme && strings.EqualFold(a.Host, b.Host)
}

// get sends a GET request, and follows the redirects that keep its protection. An http.Client would put whole URLs into
// its errors and into the header Referer.
func get(ctx context.Context, u *url.URL, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	for range maxRequests {
		request := &http.Request{Method: http.MethodGet, URL: u, Header: http.Header{"User-Agent": {"hotupgrade"}, "Accept": {"*/*"}}}
		response, err := send(request.WithContext(ctx))
		if err != nil || !slices.Contains(redirects, response.StatusCode) {
			return response, err
		}
		next, err := response.Location()
		if err == nil && !keepsProtection(u, next) {
			return response, nil
		}
		_ = response.Body.Close()
		if err != nil {
			return nil, errors.New("a redirect has no valid Location")
		}
		u = next
	}
	return nil, fmt.Errorf("redirected %d times", maxRequests)
}
