package render

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// SetAside returns a table with one row per directory.
func SetAside(list []admin.SetAside) string {
	if len(list) == 0 {
		return "nothing is set aside\n"
	}
	return table("NODE,DIRECTORY,OFFSETS,SIZE,REASON", list, func(s admin.SetAside) []any {
		offsets := "all"
		if s.EndOffset >= 0 {
			offsets = fmt.Sprintf("%d-%d", s.StartOffset, s.EndOffset-1)
		}
		return []any{s.Node, s.Path, offsets, sizeCell(s.Size), s.Reason + ": " + s.Detail}
	})
}

// SetAsideUnder returns a function like SetAside that puts a heading above the table.
func SetAsideUnder(heading string) func([]admin.SetAside) string {
	return func(list []admin.SetAside) string {
		if len(list) == 0 {
			return SetAside(list)
		}
		return heading + "\n" + SetAside(list)
	}
}
