package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

const visitTimeout = 90 * time.Second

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

// unmet returns the selectors and the values of a visit that the page lacks.
const unmet = `({ has, values }) => [
	...(has ?? []).filter((selector) => !document.querySelector(selector)),
	...Object.entries(values ?? {}).flatMap(([name, want]) => {
		const got = document.querySelector("main [name='" + name + "']")?.value;
		return got?.includes(want) ? [] : [name + " has " + got + " instead of " + want];
	}),
]`

const clickLabel = `(label) => {
	const control = [...document.querySelectorAll("a, button")].find((e) => e.textContent.trim().startsWith(label));
	if (!control) throw new Error("no link or button " + label);
	control.click();
}`

// audit runs all rules of WCAG 2.2 A and AA and axe's best practices. No page may scroll sideways, nor a table on a phone.
const audit = `async () => {
	const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
	const { violations, passes } = await axe.run({ runOnly: tags, resultTypes: ["violations"], preload: false });
	const found = violations.map((v) => v.id + ": " + v.help + ": " + v.nodes.length + " like " + v.nodes[0].html.slice(0, 200));
	if (!passes.some((p) => p.id === "color-contrast")) found.push("axe has not checked the contrast");
	const root = document.documentElement;
	if (root.scrollWidth > root.clientWidth) found.push("the page is " + root.scrollWidth + " px wide");
	for (const table of root.clientWidth < 400 ? document.querySelectorAll(".table") : []) {
		if (table.scrollWidth > table.clientWidth) found.push("a table is " + table.scrollWidth + " px wide");
	}
	return found;
}`

// check carries out a visit, and returns its problems.
func (b *browser) check(v visit) []string {
	ctx, cancel := context.WithTimeout(b.ctx, visitTimeout)
	defer cancel()
	pause := call[chromedp.Void](`() => document.querySelector("button[data-events][data-state=running]")?.click()`, nil) // as a reader can
	if err := b.open(ctx, v); err != nil {
		b.report("%v", err)
	} else if err := errors.Join(chromedp.Do(ctx, pause), b.audit(ctx, v)); err != nil {
		b.report("%v", err)
	}
	return b.takeProblems()
}

// open takes the steps of a visit.
func (b *browser) open(ctx context.Context, v visit) error {
	target, err := b.link.Parse(v.URL)
	if err != nil {
		return err
	}
	if _, err := chromedp.Call(ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: cmp.Or(v.Zone, "UTC")}); err != nil {
		return err
	}
	var steps []chromedp.Action[chromedp.Void]
	if !v.SignedOut && !b.signedIn {
		steps, b.signedIn = append(steps, chromedp.Navigate(b.link.String())), true
	}
	if err := load(ctx, append(steps, chromedp.Navigate(target.String()))); err != nil {
		return err
	}
	if err := chromedp.Do(ctx, call[chromedp.Void](typeValues, v.Type)); err != nil {
		return err
	}
	steps = nil
	if v.Fill != nil {
		steps = append(steps, call[chromedp.Void](fillAndSubmit, v.Fill))
	}
	for _, label := range v.Click {
		steps = append(steps, call[chromedp.Void](clickLabel, label))
	}
	if err := load(ctx, steps); err != nil {
		return err
	}
	first, err := awaitText(ctx, func(text string) bool {
		return !slices.ContainsFunc(v.Shows, func(want string) bool { return !strings.Contains(text, want) })
	})
	if err != nil {
		return fmt.Errorf("the page does not show all of %q: %w\n%.600s", v.Shows, err, first)
	}
	if missing, err := chromedp.Run(ctx, call[[]string](unmet, v)); err != nil || len(missing) > 0 {
		return cmp.Or(err, fmt.Errorf("the page is not as expected: %q", missing))
	}
	if v.Updates {
		if _, err := awaitText(ctx, func(text string) bool { return text != first }); err != nil {
			return fmt.Errorf("the page is not updated: %w", err)
		}
	}
	return nil
}

// load takes steps of which each loads a page.
func load(ctx context.Context, steps []chromedp.Action[chromedp.Void]) error {
	for _, step := range steps {
		if _, err := chromedp.RunResponse(ctx, step); err != nil {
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
		time.Sleep(100 * time.Millisecond)
	}
}

// audit checks the open page in each theme and width.
func (b *browser) audit(ctx context.Context, v visit) error {
	if err := chromedp.Do(ctx, chromedp.Evaluate[chromedp.Void](b.axe+";0")); err != nil {
		return err
	}
	for _, width := range []int64{360, 1360} {
		for _, theme := range []string{"dark", "light"} {
			if err := emulate(ctx, width, theme); err != nil {
				return err
			}
			found, err := chromedp.Run(ctx, call[[]string](audit, nil))
			if err != nil {
				return err
			}
			for _, problem := range found {
				b.report("%s, %d px: %s", theme, width, problem)
			}
			if err := b.screenshot(ctx, fmt.Sprintf("%s-%s-%d.png", strings.ReplaceAll(v.Name, " ", "-"), theme, width)); err != nil {
				return err
			}
		}
	}
	return nil
}

func emulate(ctx context.Context, width int64, theme string) error {
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, media); err != nil {
		return err
	}
	return chromedp.Do(ctx, chromedp.EmulateViewport(width, 900))
}

func (b *browser) screenshot(ctx context.Context, name string) error {
	if b.screenshots == "" {
		return nil
	}
	picture, err := chromedp.Run(ctx, chromedp.FullScreenshot(100))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(b.screenshots, name), picture, 0o666)
}

const spoil = `() => document.querySelector("main").insertAdjacentHTML("beforeend",
	"<button></button><img alt='' src='http://elsewhere.invalid/'><p style='color: red'>text</p>")`

// checkItself adds faults to the open page, and returns the kinds of faults that went unnoticed.
func (b *browser) checkItself() (missed []string) {
	ctx, cancel := context.WithTimeout(b.ctx, visitTimeout)
	defer cancel()
	if err := errors.Join(chromedp.Do(ctx, call[chromedp.Void](spoil, nil)), b.audit(ctx, visit{Name: "spoiled"})); err != nil {
		return []string{err.Error()}
	}
	found := strings.Join(b.takeProblems(), "\n")
	for _, want := range []string{"button-name", "request to another origin", "Content Security Policy"} {
		if !strings.Contains(found, want) {
			missed = append(missed, "not reported: "+want)
		}
	}
	return missed
}
