package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestReadOffsetsAsSpreadsheetsSaveThem(t *testing.T) {
	var want kadm.Offsets
	want.AddOffset("t", 0, 10, -1)
	want.AddOffset("t", 1, 1234, -1)
	for _, text := range []string{
		"t,0,10\nt,1,1234",
		"\ufefft,0,10\r\nt,1,1234\r\n",
		"\xff\xfe" + strings.Join(strings.Split("t\t0\t10\r\nt\t1\t1234\r\n", ""), "\x00") + "\x00",
		"t, 0, 10\r \r,,\r# a comment\r\"t\", \"1\", \"1,234\",,\rt,0,10\r",
		"t,0E+00,1.00E+01\nt,1,1.234e3\n",
		"t;0,00;10,00\nt;1,00;1234,00\n",
		"sep=;\nt;0;10,00\nt;1;1.234\n",
		"Offsets, second try\n\nOffset;Note;Topic;Partition\n10.0;a, b, c;t;0\n1\u00a0234;;t;1\n",
	} {
		got, err := admin.ReadOffsets(strings.NewReader(text))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%q: %v\n%s", text, err, diff)
		}
		if f, err := admin.ReadGroupOffsets(strings.NewReader(text), "g"); err != nil || !cmp.Equal(want, f.For("g")) {
			t.Errorf("%q for a group: got %v, %v", text, f, err)
		}
	}
}

func TestReadGroupOffsets(t *testing.T) {
	var want kadm.Offsets
	want.AddOffset("7", 0, 1234, -1)
	for _, text := range []string{
		"g,7,0,1234\nother,7,0,5\n",
		"\ufeffsep=;\r\n\"other\";t;0;5;;\r\ng;7;0;1.234;;\r\n",
		"TOPIC\tPARTITION\tNEW-OFFSET\tGROUP\n7\t0\t5\tother\n7\t0\t1,234\tg\n",
	} {
		f, err := admin.ReadGroupOffsets(strings.NewReader(text), "g")
		if err != nil || !f.HasGroups || !cmp.Equal(want, f.For("g")) || f.For("absent") != nil {
			t.Errorf("%q: got %v, %v", text, f, err)
		}
	}
	for text, want := range map[string]string{
		"t,0,1,234":         "line 1: found 4 fields",
		"t,0,1\nt,1,1,234":  "line 2: found 4 fields",
		"g,t,0,1\nt,1,1":    "line 2: found 3 fields",
		"g,t,0,1\n,t,1,1":   "line 2: the group is empty",
		"g,t,0,1.2E+07":     "scientific notation",
		"g,t,0,1\ng,t,0,2":  "two offsets",
		"name,t,part,place": "a header row must name",
	} {
		if _, err := admin.ReadGroupOffsets(strings.NewReader(text), "g"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestReadOffsetsRejectsAmbiguousInput(t *testing.T) {
	for text, want := range map[string]string{
		"t;0;1.000":                          `line 1: offset "1.000": the separator could mark thousands or decimals`,
		"t,0,1.23457E+11":                    "scientific notation",
		"offset,topic,partition\n#N/A,t,0":   "line 2: offset",
		"name,part,position\nt,0,1":          "line 1: a header row must name",
		"t,0,1.25E+01":                       "scientific notation",
		"t,0,1.5":                            "want a whole number",
		"t,0,1,234":                          "found 4 fields",
		"t,0,1\n\nt,0,2":                     "line 3: partition 0 of topic \"t\" has two offsets",
		"t,2147483648,1":                     "from 0 to 2147483647",
		"t,0,1\ntopic,partition,offset":      "line 2",
		"t,0\nt,1,1":                         "line 1: found 2 fields",
		"t,0,1\n,1,1":                        "line 2: the topic is empty",
		"topic,partition,offset\n":           "has no offsets",
		"group,topic,partition,offset\na,t,": "group column",
	} {
		if _, err := admin.ReadOffsets(strings.NewReader(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
