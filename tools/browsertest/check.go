package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

const visitTimeout = 90 * time.Second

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
	} else if err := errors.Join(chromedp.Do(ctx, pause), b.findSecrets(ctx), b.audit(ctx, v)); err != nil {
		b.report("%v", err)
	}
	return b.takeProblems()
}

const htmlAndJSON = `async () => {
	const link = [...document.querySelectorAll(".heading a")].find((a) => a.textContent === "JSON");
	return document.documentElement.outerHTML + (link ? await (await fetch(link.href)).text() : "");
}`

// findSecrets reports the secrets in the open page, also in its hidden parts and in its JSON form.
func (b *browser) findSecrets(ctx context.Context) error {
	if b.secrets == nil {
		return nil
	}
	source, err := chromedp.Run(ctx, call[string](htmlAndJSON, nil))
	for _, secret := range b.secrets.FindAllString(source, -1) {
		b.report("the page reveals %q", secret)
	}
	return err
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
