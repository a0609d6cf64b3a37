package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/chromedp/cdproto/cdp"
	cdplog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// A browser is one tab of Chromium.
type browser struct {
	ctx         context.Context
	close       func()
	link        *url.URL
	signedIn    bool
	axe         string
	screenshots string
	secrets     *regexp.Regexp

	mu struct {
		sync.Mutex
		problems []string // of the current visit
	}
}

func startBrowser(ctx context.Context, o options) (*browser, error) {
	axe, err := os.ReadFile(o.axe)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(o.link)
	if err != nil {
		return nil, err
	}
	// The resolver rule keeps a faulty page from reaching another host. Its request is still reported.
	ctx, stop := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE "+u.Hostname()))...)
	ctx, closeTab := chromedp.NewContext(ctx)
	b := &browser{ctx: ctx, close: func() { closeTab(); stop() }, link: u, axe: string(axe), screenshots: o.screenshots, secrets: o.secrets}
	if err := chromedp.Do(ctx); err != nil {
		b.close()
		return nil, err
	}
	b.observe()
	return b, nil
}

// observe records the events that no page may cause.
func (b *browser) observe() {
	on(b.ctx, network.RequestWillBeSent, func(e network.EventRequestWillBeSent) {
		if !strings.HasPrefix(e.Request.URL, b.link.Scheme+"://"+b.link.Host+"/") && !strings.HasPrefix(e.Request.URL, "data:") {
			b.report("request to another origin: %s", e.Request.URL)
		}
	})
	on(b.ctx, network.ResponseReceived, func(e network.EventResponseReceived) {
		if e.Response.Status == http.StatusInternalServerError {
			b.report("status 500: %s", e.Response.URL)
		}
	})
	on(b.ctx, cdplog.EntryAdded, func(e cdplog.EventEntryAdded) {
		// Chromium logs violations of the policy as errors. It also logs the status of an error page, which is expected.
		if e.Entry.Level == cdplog.EntryLevelError && (e.Entry.Source != cdplog.EntrySourceNetwork || strings.Contains(e.Entry.URL, "/assets/")) {
			b.report("logged: %s %s", e.Entry.Text, e.Entry.URL)
		}
	})
	on(b.ctx, runtime.ExceptionThrown, func(e runtime.EventExceptionThrown) {
		b.report("script error: %s in %s, line %d", e.ExceptionDetails.Text, e.ExceptionDetails.URL, e.ExceptionDetails.LineNumber+1)
	})
	on(b.ctx, page.JavascriptDialogOpening, func(e page.EventJavascriptDialogOpening) {
		b.report("a script opened a dialog: %s", e.Message)
		if _, err := chromedp.Call(b.ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{}); err != nil {
			b.report("%v", err)
		}
	})
}

// on calls f for each event of a kind, until ctx ends.
func on[E any](ctx context.Context, kind cdp.Event[E], f func(E)) {
	events := chromedp.Events(ctx, kind)
	go func() {
		for e, err := range events {
			if err != nil {
				return
			}
			f(e)
		}
	}()
}

func (b *browser) report(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if problem := fmt.Sprintf(format, args...); !slices.Contains(b.mu.problems, problem) {
		b.mu.problems = append(b.mu.problems, problem)
	}
}

func (b *browser) takeProblems() (problems []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	problems, b.mu.problems = b.mu.problems, nil
	return problems
}

// call runs a JavaScript function in the page, and waits for its result. The page's policy does not apply to it.
func call[T any](function string, argument any) chromedp.Action[T] {
	encoded, _ := json.Marshal(argument) // only strings, and structures of them
	return chromedp.Evaluate[T](fmt.Sprintf("(%s)(%s)", function, encoded), chromedp.EvalAwaitPromise)
}
