//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
)

// verifyDev uses the schema registry and the console of gregor serve --dev from the host, at the addresses in the banner.
func (p *project) verifyDev(ctx context.Context) error {
	banner := regexp.MustCompile(`(?s)  schemas  (\S+).*  console  ((\S+/console/)\S+)`).FindStringSubmatch(p.output())
	if banner == nil {
		return errors.New("the banner lacks the registry or the console")
	}
	registry, link, console := banner[1], banner[2], banner[3]
	jar, _ := cookiejar.New(nil) // never fails
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DialContext: p.dialFromHost, DisableKeepAlives: true}}
	send := func(method, url, site, body string, want int) error {
		r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Sec-Fetch-Site", site)
		resp, err := browser.Do(r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if resp.StatusCode != want {
			return fmt.Errorf("%s %s: got %s, want %d: %.300s", method, url, resp.Status, want, text)
		}
		return err
	}
	return errors.Join(
		send("POST", registry+"/subjects/dev-value/versions", "none", `{"schema":"\"string\""}`, http.StatusOK),
		send("GET", console+"topics?format=json", "none", "", http.StatusUnauthorized),
		send("GET", link, "none", "", http.StatusOK),
		send("GET", console+"topics?format=json", "same-origin", "", http.StatusOK),
		send("GET", console+"create-topic", "same-origin", "", http.StatusOK), // a read-only console rejects this form
		send("POST", console+"create-topic", "cross-site", "", http.StatusForbidden),
	)
}
