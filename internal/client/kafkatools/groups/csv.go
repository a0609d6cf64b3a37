package groups

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/textfile"
)

// formatPlans returns the lines [group,]topic,partition,offset.
func formatPlans(names []string, plans map[string]plan, withGroup bool) string {
	var b strings.Builder
	for _, name := range names {
		for _, p := range plans[name].partitions() {
			if withGroup {
				b.WriteString(quote(name) + ",")
			}
			fmt.Fprintf(&b, "%s,%d,%d\n", quote(p.Topic), p.Number, plans[name][p])
		}
	}
	return b.String()
}

// quote quotes the fields that Jackson's CSV writer quotes: long ones, and those with a character up to the comma.
func quote(field string) string {
	if length(field) > 24 || strings.ContainsFunc(field, func(r rune) bool { return r <= ',' }) {
		return `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
	}
	return field
}

// readPlans reads the output of formatPlans. Lines without a group belong to the only group of the command line.
func readPlans(path string, groups []string) (map[string]plan, error) {
	text, err := textfile.ReadFile(path)
	if errors.As(err, new(*fs.PathError)) {
		return nil, tool.Wrap(tool.RuntimeException, &tool.Exception{Class: "java.io.IOException", Message: "Unable to read file " + path, Cause: err})
	} else if err != nil {
		return nil, tool.IllegalArgument("%v", err)
	}
	r := csv.NewReader(bytes.NewReader(text))
	r.FieldsPerRecord, r.TrimLeadingSpace = -1, true
	plans := map[string]plan{}
	for {
		fields, err := r.Read()
		if err == io.EOF {
			return plans, nil
		} else if err != nil {
			return nil, tool.IllegalArgument("%s: %v", path, err)
		}
		if len(fields) == 3 && len(groups) == 1 {
			fields = append([]string{groups[0]}, fields...)
		}
		if err := addLine(plans, fields); err != nil {
			line, _ := r.FieldPos(0)
			return nil, tool.IllegalArgument("%s: line %d: %s", path, line, tool.Message(err))
		}
	}
}

func addLine(plans map[string]plan, fields []string) error {
	if len(fields) == 1 && strings.TrimSpace(fields[0]) == "" {
		return nil
	}
	if len(fields) != 4 {
		return errors.New("want group,topic,partition,offset, or with one --group topic,partition,offset")
	}
	number, err1 := tool.ParseInt(strings.TrimSpace(fields[2]))
	offset, err2 := tool.ParseLong(strings.TrimSpace(fields[3]))
	if cmp.Or(err1, err2) != nil || offset < 0 {
		return fmt.Errorf("want a partition and an offset that is not negative, but found %q and %q", fields[2], fields[3])
	}
	if plans[fields[0]] == nil {
		plans[fields[0]] = plan{}
	}
	plans[fields[0]][tool.Partition{Topic: strings.TrimSpace(fields[1]), Number: number}] = offset
	return nil
}
