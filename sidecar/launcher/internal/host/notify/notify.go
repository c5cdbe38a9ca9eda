// Package notify posts a message to a webhook.
//
// The URL of a webhook is often its only secret. So an error has the host, and never the path or the query.
package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// Variable is the environment variable for the URL, which keeps it out of the list of processes.
const Variable = "HOTUPGRADE_WEBHOOK"

const (
	tries   = 3
	timeout = 5 * time.Second // of one try
	pause   = 500 * time.Millisecond
)

// A Webhook is an HTTP endpoint that accepts JSON.
type Webhook struct{ url *url.URL }

// Parse accepts an http or https URL. A user and a password in it are sent as basic authentication.
func Parse(text string) (Webhook, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return Webhook{}, errors.New("the webhook must be a URL that begins with http:// or https://")
	}
	return Webhook{u}, nil
}

// Post sends the message as JSON. Chat services show its field "text". Post tries again after a failure that may pass,
// so a message can arrive twice. It uses the proxy variables, follows no redirect, and takes at most 16 seconds.
func (w Webhook) Post(ctx context.Context, message any) error {
	body, err := json.Marshal(message)
	for try, again := 1, err == nil; again; try++ {
		again, err = w.postOnce(ctx, body)
		again = again && try < tries && ctx.Err() == nil
		if again {
			time.Sleep(pause)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot notify %s: %w", w.url.Host, err)
	}
	return nil
}

func (w Webhook) postOnce(ctx context.Context, body []byte) (mayPass bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(body))
	if err != nil {
		return false, errors.New("its URL is not valid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "hotupgrade")
	if password, _ := w.url.User.Password(); w.url.User != nil {
		request.SetBasicAuth(w.url.User.Username(), password)
	}
	response, err := http.DefaultTransport.RoundTrip(request) // the errors of an http.Client have the URL
	if err != nil {
		return true, err
	}
	defer response.Body.Close()
	if code := response.StatusCode; code/100 != 2 {
		return code >= 500 || code == http.StatusTooManyRequests, fmt.Errorf("it answered %d", code)
	}
	return false, nil
}
