package jopt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func TestParse(t *testing.T) {
	f := func(abbreviations bool, line, want string) {
		t.Helper()
		p := New("")
		p.Abbreviations = abbreviations
		options := []*Option{
			p.String("topic", "", ""), p.String("topics", "", "").SeparatedBy(","), p.Int("count", "", ""),
			p.Long("offset", "", "").OptionalArgument(), p.String("state", "", "").OptionalArgument(), p.Flag("list", ""),
		}
		var got string
		if err := p.Parse(strings.Fields(line)); err != nil {
			got, options = tool.Message(err), nil
		}
		for _, o := range options {
			if o.Has() {
				got += fmt.Sprintf("%s%q", o.name(), o.Values())
			}
		}
		if got += strings.Join(p.Arguments, " "); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	f(false, "--topic a -count=3 -list", `topic["a"]count["3"]list[]`)
	f(false, "--topic=a=b", `topic["a=b"]`)
	f(false, "--topic= word", `topic[""]word`)
	f(false, "--topic --list", `topic["--list"]`)
	f(false, "--topics a,,b --topics c", `topics["a" "b" "c"]`)
	f(false, "--state --offset -2", `offset["-2"]state[]`)
	f(false, "--offset word --state stable", `offset[]state["stable"]word`)
	f(false, "-- --list", "--list")
	f(false, "--cou 1", "cou is not a recognized option")
	f(false, "-xyz", "x is not a recognized option")
	f(false, "--topic", "Option topic requires an argument")
	f(false, "--count 3000000000", "Cannot parse argument '3000000000' of option count")
	f(false, "--topic a --topic b", "Found multiple arguments for option topic, but you asked for only one")
	f(true, "--cou 1 --topic a", `topic["a"]count["1"]`)
	f(true, "--top a", "top is not a recognized option")
}

func TestRequired(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		p := New("")
		p.String("files", "", "").Required()
		if got := fmt.Sprint(p.Parse(strings.Fields(line))); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	f("", "joptsimple.MissingRequiredOptionsException: Missing required option(s) [files]")
	f("--help", "<nil>")
	f("--files a", "<nil>")
}
