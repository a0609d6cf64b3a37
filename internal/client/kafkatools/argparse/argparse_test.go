package argparse

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

// parse parses a command line of a sample program. It returns the values, or else what the error prints.
func parse(line string) string {
	p := New("tool", "A tool.")
	p.ReadArgs = func(file string) ([]string, error) {
		if lines, ok := map[string][]string{"args": {"--id", "4"}, "loop": {"@loop"}}[file]; ok {
			return lines, nil
		}
		return nil, fs.ErrNotExist
	}
	p.Command("remount", "")
	c := p.Command("remove", "Remove a node.")
	id, name := c.Int(32, "", "--id", "-i").Required(), c.String("", "--name", "-n")
	now, never := c.Flag("", "--now", "-w"), c.Flag("", "--never")
	c.Exclusive(false, now, never)
	command, err := p.Parse(strings.Fields(line))
	if err != nil {
		var b strings.Builder
		err.Report(&b, &b)
		return b.String()
	}
	return fmt.Sprintln(command.Name(), id.Int(0), name.Values(), now.Given())
}

func TestParse(t *testing.T) {
	for line, want := range map[string]string{
		"remove --id 1":                  "remove 1 [] false",
		"remov --i=2 --na a --name=b=c":  "remove 2 [a b=c] false",
		"remove -wi3 -n -":               "remove 3 [-] true",
		"remove -i 1 -i -5":              "remove -5 [] false",
		"remove @args":                   "remove 4 [] false",
		"remove @loop":                   "error: Could not read arguments from file 'loop'",
		"remove -h --bad":                "Remove a node.",
		"":                               "usage: tool [-h] {remount,remove} ...\ntool: error: too few arguments",
		"remove":                         "usage: tool remove [-h] --id ID [--name NAME] [--now | --never]\ntool: error: argument --id/-i is required",
		"rem":                            "ambiguous command: rem could match remount, remove",
		"remvoe":                         "(choose from 'remount', 'remove')\n\nDid you mean:\n\tremove",
		"remove --n":                     "ambiguous option: --n could match --name, --never, --now",
		"remove --nmae x":                "unrecognized arguments: '--nmae'\n\nDid you mean:\n\t--name",
		"remove -i 1 a b":                "unrecognized arguments: 'a b'",
		"remove --name --now":            "argument --name/-n: expected one argument",
		"remove --now=1":                 "argument --now/-w: ignore implicit argument '1'",
		"remove --now --never":           "argument --never: not allowed with argument --now/-w",
		"remove --id 2147483648 --never": "tool: error: argument --id/-i:  could  not  convert '2147483648' to Integer\n(For input string: \"2147483648\")",
	} {
		if got := parse(line); !strings.Contains(got, want+"\n") {
			t.Errorf("%q: got\n%swant\n%s", line, got, want)
		}
	}
}
