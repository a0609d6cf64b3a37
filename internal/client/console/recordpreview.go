package console

import (
	"encoding/hex"

	"github.com/aymanbagabas/go-udiff"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// A preview shows what the bytes of a record decode to, because the text that the user has entered may be read in another way
// than it was meant, and lacks the default values.

func partLabel(p decode.Part) string { return [...]string{decode.Key: "Key", decode.Value: "Value"}[p] }

// previewDecoded shows the key and the value if they have a schema ID.
func (a registryAccess) previewDecoded(record *kgo.Record) (facts []changeFact) {
	for _, p := range []decode.Part{decode.Key, decode.Value} {
		if !decode.HasSchemaID(record, p) {
			continue
		}
		name := partLabel(p) + " as JSON"
		if decoded := a.decode(record, p); decoded.Structured() {
			facts = append(facts, previewData(name, []byte(readableJSON(decoded)), previewBytes))
		} else if decoded.Error != "" {
			facts = append(facts, changeFact{Name: name, Value: "not decoded: " + shorten(300, decoded.Error)})
		}
	}
	return facts
}

func readableJSON(decoded decode.Result) string {
	return indentForForm(decoded.Value.AppendJSON(nil, typed.Readable))
}

// comparable returns a part as lines for a diff.
func (a registryAccess) comparable(record *kgo.Record, p decode.Part) string {
	data := p.Of(record)
	switch decoded := a.decode(record, p); {
	case data == nil:
		return "(null)"
	case decoded.Structured():
		return readableJSON(decoded)
	case decoded.Format == "text":
		return string(data)
	}
	return hex.Dump(data)
}

// previewDiff returns the differences between two texts of a part, or nothing if they are equal.
func previewDiff(part, original, edited string) []changeFact {
	diff := udiff.Unified("original", "edited", original+"\n", edited+"\n")
	if diff == "" {
		return nil
	}
	lines, cut := diffLines(diff)
	if cut {
		lines = append(lines, valuePiece{"muted", "Only the beginning is shown."})
	}
	return []changeFact{{Name: "Changes to the " + part, Value: diff, Diff: lines}}
}
