package decode

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

// labelBranches sets the Names of each union in t to its branchLabels.
func labelBranches(t *avro.Type, seen map[*avro.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	if t.Kind == avro.Union {
		t.Names = branchLabels(t.Types)
	}
	for _, child := range t.Types {
		labelBranches(child, seen)
	}
}

// shapeOf returns the type of JSON that a value of t has in the readable form.
func shapeOf(t *avro.Type) string {
	switch t.Logical {
	case "":
	case "decimal", "big-decimal", connectDecimal:
		return "number"
	default: // a time or a UUID
		return "string"
	}
	switch t.Kind {
	case avro.Bytes, avro.Fixed, avro.Enum:
		return "string"
	case avro.Int, avro.Long, avro.Float, avro.Double:
		return "number"
	case avro.Record, avro.Map:
		return "object"
	}
	return t.Kind.String()
}

// branchLabels returns, for each branch of a union, the name that its values need in order to differ from those of the
// other branches, or "". A map needs none, because the records that it could be mistaken for have one.
func branchLabels(branches []*avro.Type) []string {
	count := map[string]int{}
	for _, t := range branches {
		count[shapeOf(t)]++
	}
	labels := make([]string, len(branches))
	for i, t := range branches {
		if count[shapeOf(t)] > 1 && t.Kind != avro.Map {
			labels[i] = cmp.Or(t.Name, t.Kind.String())
		}
	}
	return labels
}
