// Command browsertest opens the pages of a running console in Chromium. It checks each page with axe-core in both themes
// and two widths, and reports requests to other origins, violations of the content security policy, script errors and
// dialogs. It prints one line "ok NAME" or "FAIL NAME" per page. With -freeze, it instead checks that live pages
// become stale while a process is stopped.
//
// It is a module of its own, so that users of gregor do not inherit its dependencies. conformance/console.sh runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
)

// A visit is one page, and what to do on it before it is checked.
type visit struct {
	Name      string            `json:"name"`
	URL       string            `json:"url"`       // relative to the console
	SignedOut bool              `json:"signedOut"` // such visits must come first
	Zone      string            `json:"zone"`      // the browser's time zone; UTC by default
	Type      map[string]string `json:"type"`      // values by CSS selector, which are entered without submitting a form
	Fill      map[string]string `json:"fill"`      // values by field name; the form of these fields is then submitted
	Click     []string          `json:"click"`     // the labels of links and buttons that load the next page, in order
	Shows     []string          `json:"shows"`     // text that must appear
	Has       []string          `json:"has"`       // CSS selectors that must match
	Values    map[string]string `json:"values"`    // that fields must contain at the end, by name
	Updates   bool              `json:"updates"`   // the text must change while the page is open
	Outage    bool              `json:"outage"`    // the page is also visited with -freeze
}

func main() {
	link := flag.String("link", "", "the `URL` that signs in to the console")
	pages := flag.String("pages", "", "the JSON `file` that lists the visits")
	axe := flag.String("axe", "", "the path of `axe.min.js`")
	only := flag.String("only", "", "visit only the pages whose names match this `expression`")
	screenshots := flag.String("screenshots", "", "save a picture of each page, theme and width in this `folder`")
	freeze := flag.Int("freeze", 0, "visit the pages marked with outage, and stop the process with this `ID` for some time during each visit")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*link, *pages, *axe, *only, *screenshots, *freeze); err != nil {
		log.Fatal(err)
	}
}

func run(link, pages, axeFile, only, screenshots string, freeze int) error {
	var visits []visit
	text, err := os.ReadFile(pages)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &visits); err != nil {
		return fmt.Errorf("%s: %w", pages, err)
	}
	axe, err := os.ReadFile(axeFile)
	if err != nil {
		return err
	}
	selected, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	b, err := startBrowser(context.Background(), link, string(axe), screenshots)
	if err != nil {
		return err
	}
	defer b.close()
	failed := false
	conclude := func(name string, problems []string) {
		if len(problems) > 0 {
			failed = true
			fmt.Printf("FAIL browser: %s\n     %s\n", name, strings.Join(problems, "\n     "))
		} else {
			fmt.Printf("ok   browser: %s\n", name)
		}
	}
	for _, v := range visits {
		switch {
		case !selected.MatchString(v.Name):
		case freeze == 0:
			conclude(v.Name, b.check(v))
		case v.Outage:
			problems, noticed := b.checkOutage(v, freeze)
			conclude(fmt.Sprintf("%s is stale during an outage (after %.1f s), and recovers", v.Name, noticed.Seconds()), problems)
		}
	}
	if freeze == 0 {
		conclude("the checks notice a faulty page", b.checkItself())
	}
	if failed {
		return errors.New("some pages have problems")
	}
	return nil
}
