package update

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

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

// get sends a GET request, and follows the redirects that keep its protection. An http.Client would put whole URLs into its
// errors and into the header Referer.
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
