package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

const pollInterval = 100 * time.Millisecond

const fillAndSubmit = `(values) => {
	let form;
	for (const [name, value] of Object.entries(values)) {
		const field = document.querySelector("main [name='" + name + "']:not([type=hidden])");
		if (!field) throw new Error("no field " + name);
		field.value = value;
		form = field.form;
	}
	form.requestSubmit();
}`

const typeValues = `(values) => {
	for (const [selector, value] of Object.entries(values ?? {})) {
		const field = document.querySelector(selector);
		if (!field) throw new Error("no field " + selector);
		field.value = value;
		field.dispatchEvent(new Event("input", { bubbles: true }));
	}
}`

// unmet returns the selectors, values and parameters of a step that the page lacks.
const unmet = `({ has, values, query }) => [
	...(has ?? []).filter((selector) => !document.querySelector(selector)),
	...Object.entries(values ?? {}).flatMap(([name, want]) => {
		const got = document.querySelector("main [name='" + name + "']")?.value;
		return got?.includes(want) ? [] : [name + " has " + got + " instead of " + want];
	}),
	...Object.entries(query ?? {}).flatMap(([name, want]) =>
		new URLSearchParams(location.search).get(name) === want ? [] : [location.search + " lacks " + name + "=" + want]),
]`

const clickLabel = `(label) => {
	const control = [...document.querySelectorAll("a, button")].find((e) => e.textContent.trim().startsWith(label));
	if (!control) throw new Error("no link or button " + label);
	control.click();
}`

// open takes the steps of a visit.
func (b *browser) open(ctx context.Context, v visit) error {
	if _, err := chromedp.Call(ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: cmp.Or(v.Zone, defaultZone)}); err != nil {
		return err
	}
	if !v.SignedOut && !b.signedIn {
		b.signedIn = true
		if err := load(ctx, chromedp.Navigate(b.link.String())); err != nil {
			return err
		}
	}
	for i, s := range append([]step{v.step}, v.Then...) {
		err := b.act(ctx, s)
		if err == nil {
			err = expect(ctx, s)
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

// act takes the actions of a step.
func (b *browser) act(ctx context.Context, s step) error {
	if s.Run != "" {
		if output, err := exec.CommandContext(ctx, "sh", "-c", s.Run).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", s.Run, err, output)
		}
	}
	if s.URL != "" {
		target, err := b.link.Parse(s.URL)
		if err != nil {
			return err
		}
		if err := load(ctx, chromedp.Navigate(target.String())); err != nil {
			return err
		}
	}
	if s.Back {
		if err := goBack(ctx); err != nil {
			return err
		}
	}
	if err := chromedp.Do(ctx, call[chromedp.Void](typeValues, s.Type)); err != nil {
		return err
	}
	var actions []chromedp.Action[chromedp.Void]
	if s.Fill != nil {
		actions = append(actions, call[chromedp.Void](fillAndSubmit, s.Fill))
	}
	for _, label := range s.Click {
		actions = append(actions, call[chromedp.Void](clickLabel, label))
	}
	return load(ctx, actions...)
}

// goBack waits for another URL instead of a response, because the browser may restore the page from its memory.
func goBack(ctx context.Context) error {
	left, err := chromedp.Run(ctx, call[string](`() => (history.back(), location.href)`, nil))
	if err != nil {
		return err
	}
	arrived := call[bool](`(left) => location.href !== left && document.readyState === "complete"`, left)
	for ; ctx.Err() == nil; time.Sleep(pollInterval) {
		if done, _ := chromedp.Run(ctx, arrived); done { // fails while the browser replaces the page
			return nil
		}
	}
	return fmt.Errorf("go back from %s: %w", left, ctx.Err())
}

// expect checks the expectations of a step.
func expect(ctx context.Context, s step) error {
	first, err := awaitText(ctx, func(text string) bool {
		return !slices.ContainsFunc(s.Shows, func(want string) bool { return !strings.Contains(text, want) })
	})
	if err != nil {
		return fmt.Errorf("the page does not show all of %q: %w\n%.1000s", s.Shows, err, first)
	}
	for _, unwanted := range s.Lacks {
		if strings.Contains(first, unwanted) {
			return fmt.Errorf("the page shows %q\n%.1000s", unwanted, first)
		}
	}
	if missing, err := chromedp.Run(ctx, call[[]string](unmet, s)); err != nil || len(missing) > 0 {
		return cmp.Or(err, fmt.Errorf("the page is not as expected: %q", missing))
	}
	if s.Updates {
		if _, err := awaitText(ctx, func(text string) bool { return text != first }); err != nil {
			return fmt.Errorf("the page is not updated: %w", err)
		}
	}
	return nil
}

// load takes actions of which each loads a page.
func load(ctx context.Context, actions ...chromedp.Action[chromedp.Void]) error {
	for _, action := range actions {
		if _, err := chromedp.RunResponse(ctx, action); err != nil {
			return err
		}
	}
	return nil
}

// awaitText waits until the text of the page satisfies a condition, and returns the last text that it has read.
func awaitText(ctx context.Context, done func(string) bool) (text string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout/3)
	defer cancel()
	for {
		next, err := chromedp.Run(ctx, call[string](`() => document.body.innerText.replace(/\s+/g, " ")`, nil))
		if err != nil {
			return text, err
		}
		if text = next; done(text) {
			return text, nil
		}
		time.Sleep(pollInterval)
	}
}
