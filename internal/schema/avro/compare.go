package avro

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Compare implements schema.Compiled.
func (s *Schema) Compare(writer schema.Compiled, c *schema.Comparison) {
	(&comparison{Comparison: c}).compare(s.root, writer.(*Schema).root)
}

type comparison struct {
	*schema.Comparison
	records schema.Memo[*node]
}

func (c *comparison) compare(reader, writer *node) {
	if !c.Enter() {
		return
	}
	defer c.Leave()
	switch {
	case reader.kind == union && writer.kind == union:
		for _, branch := range writer.types {
			c.findBranch(reader, branch)
		}
	case writer.kind == union:
		for _, branch := range writer.types {
			c.compare(reader, branch)
		}
	case reader.kind == union:
		c.findBranch(reader, writer)
	case reader.kind != writer.kind:
		if !promotes(writer.kind, reader.kind) {
			c.Report("TYPE_MISMATCH", c.Either(fmt.Sprintf("keep the type %v, or use a union that includes it", writer), fmt.Sprintf("write only the type %v", reader)),
				"the type %v of {reader} cannot read the type %v of {writer}", reader, writer)
		}
	case reader.kind == array || reader.kind == dictionary:
		c.compare(reader.types[0], writer.types[0])
	case reader.kind.isNamed():
		c.named(reader, writer)
	}
}

func promotes(from, to kind) bool {
	return integer <= from && from < to && to <= double || from == bytes && to == text || from == text && to == bytes
}

// findBranch reports unless a branch of the reader's union can read writer. If a branch is another version of the same
// type, its own incompatibilities are listed too, because they name the field.
func (c *comparison) findBranch(reader, writer *node) {
	if !c.Spend(len(reader.types) / 16) {
		return
	}
	candidates := slices.DeleteFunc(slices.Clone(reader.types), func(branch *node) bool {
		return branch.kind != writer.kind && !promotes(writer.kind, branch.kind) || branch.kind.isNamed() && !c.isNameOf(branch, writer)
	})
	if slices.ContainsFunc(candidates, func(branch *node) bool { return c.Try(func() { c.compare(branch, writer) }) }) {
		return
	}
	remedy := c.Either(fmt.Sprintf("add %v to the union", writer), fmt.Sprintf("write only the types %v", reader))
	if len(candidates) > 0 {
		c.compare(candidates[0], writer)
		remedy = fmt.Sprintf("make %v compatible", writer)
	}
	c.Report("MISSING_UNION_BRANCH", remedy, "no branch of the union %v of {reader} can read the type %v of {writer}", reader, writer)
}

// isNameOf reports whether a reader's type stands for a writer's. Their namespaces may differ.
func (c *comparison) isNameOf(reader, writer *node) bool {
	return c.Spend(len(writer.name)/256+len(reader.aliases)*(1+writer.steps()/32)) && (reader.name == writer.name || slices.Contains(reader.aliases, writer.fullName))
}

func (c *comparison) named(reader, writer *node) {
	if !c.isNameOf(reader, writer) {
		c.Report("NAME_MISMATCH", c.Either(fmt.Sprintf("keep the name, or add the alias %q", writer), fmt.Sprintf("keep the name %.200s", reader.name)),
			"the %v is named %v in {reader} and %v in {writer}", reader.kind, reader, writer)
	}
	switch reader.kind {
	case fixed:
		if reader.size != writer.size {
			c.Report("FIXED_SIZE_MISMATCH", "keep the size", "%v has %d bytes in {reader} and %d in {writer}", reader, reader.size, writer.size)
		}
	case enum:
		c.symbols(reader, writer)
	default:
		c.records.Once(c.Comparison, reader, writer, func() {
			for _, f := range reader.fields {
				c.Within(f.name, func() { c.field(f, writer) })
			}
		})
	}
}

func (c *comparison) symbols(reader, writer *node) {
	if _, hasDefault := reader.position[reader.fallback.Str()]; hasDefault || !c.Spend(len(writer.symbols)) {
		return
	}
	missing := slices.DeleteFunc(slices.Clone(writer.symbols), func(symbol string) bool {
		c.Spend(len(symbol) / 256)
		_, known := reader.position[symbol]
		return known
	})
	if len(missing) > 0 {
		c.Report("MISSING_ENUM_SYMBOLS", c.Either("keep the symbols, or give the enum a default", "first register a version that only gives the enum a default"),
			"the enum %v of {reader} lacks the symbols %s of {writer}", reader, strings.Join(missing, ", "))
	}
}

func (c *comparison) field(f *field, writer *node) {
	found := -1
	for _, name := range append([]string{f.name}, f.aliases...) {
		if !c.Spend(1 + len(name)/256) {
			return
		}
		i, ok := writer.position[name]
		if ok && found >= 0 { // Java also rejects an alias that is the field's own name
			c.Report("NAME_MISMATCH", c.Either(fmt.Sprintf("remove the alias %q", name), fmt.Sprintf("first register a version without the alias %q", name)), "the name and the aliases of the field in {reader} have more than one match in {writer}")
			return
		}
		if ok {
			found = i
		}
	}
	switch {
	case found >= 0:
		c.compare(f.typ, writer.fields[found].typ)
	case f.initial == nil:
		remedy := "give the field a default value"
		if f.typ.kind == union && slices.ContainsFunc(f.typ.types, func(n *node) bool { return n.kind == null }) {
			remedy = `add "default": null to the field`
		}
		c.Report("READER_FIELD_MISSING_DEFAULT_VALUE", c.Either(remedy, "keep the field, or first register a version that gives it a default value"),
			"the field has no default value in {reader}, and is missing in {writer}")
	}
}
