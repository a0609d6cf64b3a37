package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
)

// profiles are the kinds of seeds that "make sim PROFILE=NAME" runs. doc.go describes them.
var profiles = map[string]Options{
	"ordinary":        {},
	"features":        {Features: true},
	"tiered":          {Tiered: true},
	"focused":         {Focused: true},
	"powercut":        {PowerCut: true},
	"races":           {Races: true},
	"status":          {Status: true},
	"operator":        {Operator: true},
	"operator-tiered": {Operator: true, Tiered: true},
	"registry":        {Registry: true},
	"mirror":          {Mirror: true},
	"undelete":        {Undelete: true},
}

var profile = "ordinary"

func init() {
	flag.Func("profile", "the kind of seeds that TestSeeds and TestSweep run", func(name string) error {
		if _, found := profiles[name]; !found {
			return fmt.Errorf("the profiles are %v", slices.Sorted(maps.Keys(profiles)))
		}
		profile = name
		return nil
	})
}

func TestProfilesAreDocumented(t *testing.T) {
	comment, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for name := range profiles {
		if !regexp.MustCompile(`(?m)^//\t` + name + `  +\w`).Match(comment) {
			t.Errorf("the table of profiles has no row for %s", name)
		}
	}
}
