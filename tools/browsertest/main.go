// Command browsertest opens the pages of a running console in Chromium. It checks each page with axe-core in both themes
// and two widths, and reports requests to other origins, violations of the content security policy, script errors,
// dialogs and responses with status 500. It prints one line "ok NAME" or "FAIL NAME" per visit. With -freeze, it instead
// checks that live pages become stale while a process is stopped.
//
// It is a module of its own, so that users of gregor do not inherit its dependencies. conformance/console.sh runs it.
package main

import (
	"context"
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
)

// defaultZone is not UTC, so that a time that a page fails to convert looks wrong.
const defaultZone = "Europe/Berlin"

// A visit is a sequence of steps. The page at its end is audited.
type visit struct {
	Name       string `json:"name"`
	SignedOut  bool   `json:"signedOut"`  // such visits must come first
	Zone       string `json:"zone"`       // the browser's time zone, instead of defaultZone
	Outage     bool   `json:"outage"`     // the page is also visited with -freeze
	GregorOnly bool   `json:"gregorOnly"` // the page is not visited with -kafka
	step
	Then []step `json:"then"`
}

// A step has actions, which are taken in the order of its fields, and then expectations. All are optional.
type step struct {
	Run   string            `json:"run"`   // a shell command, such as one that produces records
	URL   string            `json:"url"`   // relative to the console
	Back  bool              `json:"back"`  // presses the browser's button
	Type  map[string]string `json:"type"`  // values by CSS selector, which are entered without submitting a form
	Fill  map[string]string `json:"fill"`  // values by field name; the form of these fields is then submitted
	Click []string          `json:"click"` // the labels of links and buttons that load the next page, in order

	Shows   []string          `json:"shows"`   // text that must appear
	Lacks   []string          `json:"lacks"`   // text that must be absent once Shows has appeared
	Has     []string          `json:"has"`     // CSS selectors that must match
	Values  map[string]string `json:"values"`  // that fields must contain, by name
	Query   map[string]string `json:"query"`   // parameters that the page's URL must have
	Updates bool              `json:"updates"` // the text must change while the page is open
}

// options are the flags of the command.
type options struct {
	link, pages, axe, screenshots string
	only, secrets                 *regexp.Regexp // nil if not given
	kafka                         bool
	freeze                        int
}

func main() {
	var o options
	flag.StringVar(&o.link, "link", "", "the `URL` that signs in to the console, or its address if a visit signs in")
	flag.StringVar(&o.pages, "pages", "", "the JSON `file` that lists the visits")
	flag.StringVar(&o.axe, "axe", "", "the path of `axe.min.js`")
	flag.StringVar(&o.screenshots, "screenshots", "", "save a picture of each page, theme and width in this `folder`")
	flag.Func("only", "visit only the pages whose names match this `expression`", compileInto(&o.only))
	flag.Func("secrets", "report a page whose HTML or JSON matches this `expression`", compileInto(&o.secrets))
	flag.BoolVar(&o.kafka, "kafka", false, "leave out the pages marked with gregorOnly")
	flag.IntVar(&o.freeze, "freeze", 0, "visit the pages marked with outage, and stop the process with this `ID` for some time during each visit")
	flag.Parse()
	log.SetFlags(0)
	if err := run(o); err != nil {
		log.Fatal(err)
	}
}

func compileInto(target **regexp.Regexp) func(string) error {
	return func(expression string) (err error) {
		*target, err = regexp.Compile(expression)
		return err
	}
}

func run(o options) error {
	var visits []visit
	text, err := os.ReadFile(o.pages)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &visits, json.RejectUnknownMembers(true)); err != nil { // a mistyped expectation would check nothing
		return fmt.Errorf("%s: %w", o.pages, err)
	}
	b, err := startBrowser(context.Background(), o)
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
		case o.only != nil && !o.only.MatchString(v.Name):
		case o.kafka && v.GregorOnly:
		case o.freeze == 0:
			conclude(v.Name, b.check(v))
		case v.Outage:
			problems, noticed := b.checkOutage(v, o.freeze)
			conclude(fmt.Sprintf("%s is stale during an outage (after %.1f s), and recovers", v.Name, noticed.Seconds()), problems)
		}
	}
	if o.freeze == 0 {
		conclude("the checks notice a faulty page", b.checkItself())
	}
	if failed {
		return errors.New("some pages have problems")
	}
	return nil
}
