package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Indented returns the text for people to read. It ends with a line break.
func (s *Schema) Indented() string {
	var b bytes.Buffer
	if s.Type == schema.Protobuf || json.Indent(&b, []byte(s.Text), "", "  ") != nil || b.Len() > 16*schema.TextMax {
		return strings.TrimRight(s.Text, "\n") + "\n"
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// Diff returns the differences in the type, the references and the indented text as a unified diff, or "" if there are none.
func Diff(oldName string, old *Schema, newName string, new *Schema) string {
	lines := func(s *Schema) string {
		var b strings.Builder
		if old.Type != new.Type {
			fmt.Fprintf(&b, "type %s\n", s.Type)
		}
		for _, r := range s.References {
			fmt.Fprintf(&b, "reference %s=%s@%d\n", r.Name, r.Subject, r.Version)
		}
		return b.String() + s.Indented()
	}
	return udiff.Unified(oldName, newName, lines(old), lines(new))
}
