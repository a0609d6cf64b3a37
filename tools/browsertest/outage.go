package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
)

var (
	staleNotice = regexp.MustCompile(`This page is stale\. Its data is \d+ (second|minute)s? old`)
	claimsLive  = regexp.MustCompile(`\b(Healthy|Live)\b`)
)

// looksCurrent returns the visible elements that have the color of a good status, and the charts that end at "now".
const looksCurrent = `() => {
	const sample = document.body.appendChild(Object.assign(document.createElement("span"), {className: "badge ok"}));
	const green = getComputedStyle(sample).color;
	sample.remove();
	return [...document.querySelectorAll("main *")].filter((e) => e.checkVisibility()).filter((e) =>
		getComputedStyle(e).color === green || getComputedStyle(e, "::before").backgroundColor === green || e.matches(".x > *") && e.textContent === "now"
	).map((e) => e.outerHTML.slice(0, 100));
}`

// checkOutage opens a live page, and stops a process with SIGSTOP. The page must become stale, and must recover after
// SIGCONT. It returns the problems, and the time from the signal to the notice.
func (b *browser) checkOutage(v visit, pid int) (problems []string, noticed time.Duration) {
	ctx, cancel := context.WithTimeout(b.ctx, 2*visitTimeout)
	defer cancel()
	v.Name += " stale"
	err := b.open(ctx, v)
	if err == nil {
		err = awaitCurrent(ctx)
	}
	if err == nil {
		err = whileFrozen(pid, func() (err error) {
			noticed, err = b.awaitStale(ctx, v)
			return err
		})
	}
	if err == nil {
		err = awaitCurrent(ctx)
	}
	if err != nil {
		b.report("%v", err)
	}
	return b.takeProblems(), noticed
}

func whileFrozen(pid int, f func() error) error {
	signal := func(name string) error { return exec.Command("kill", name, strconv.Itoa(pid)).Run() }
	if err := signal("-STOP"); err != nil {
		return fmt.Errorf("stop process %d: %w", pid, err)
	}
	return errors.Join(f(), signal("-CONT"))
}

// awaitCurrent waits until the page is not stale, and checks that looksCurrent notices that.
func awaitCurrent(ctx context.Context) error {
	if text, err := awaitText(ctx, func(text string) bool { return !strings.Contains(strings.ToLower(text), "stale") }); err != nil {
		return fmt.Errorf("the page stays stale: %w\n%.600s", err, text)
	}
	found, err := chromedp.Run(ctx, call[[]string](looksCurrent, nil))
	if err == nil && len(found) == 0 {
		return errors.New("nothing on the page says that it is live")
	}
	return err
}

// awaitStale waits until the page says that it is stale, checks it, and returns the duration of the wait.
func (b *browser) awaitStale(ctx context.Context, v visit) (time.Duration, error) {
	start := time.Now()
	text, err := awaitText(ctx, staleNotice.MatchString)
	if err != nil {
		return 0, fmt.Errorf("the page does not say that it is stale: %w\n%.600s", err, text)
	}
	noticed := time.Since(start)
	found, err := chromedp.Run(ctx, call[[]string](looksCurrent, nil))
	if err != nil {
		return 0, err
	}
	for _, claim := range append(found, claimsLive.FindAllString(strings.ReplaceAll(text, "Live tail", ""), -1)...) {
		b.report("the stale page shows %s", claim)
	}
	return noticed, b.audit(ctx, v)
}
