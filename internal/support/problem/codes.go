package problem

import "slices"

// A Code names a problem in every release. Programs decide by it, never by the text of a cause.
type Code string

// A definition is what all problems with one code have in common.
type definition struct {
	code     Code
	kind     Kind
	severity Severity
}

var definitions []definition

// define declares a code. The comment above each call is its entry in docs/problems.md, which "make generate" writes: the
// meaning, a paragraph "By itself:" and a paragraph "What to do:", in Markdown. As comments, the texts stay out of the binary.
func define(code Code, kind Kind, severity Severity) Code {
	definitions = append(definitions, definition{code, kind, severity})
	return code
}

// New returns a problem with the kind and the severity of the code.
func (c Code) New(cause, remedy string) Problem {
	d := definitions[slices.IndexFunc(definitions, func(d definition) bool { return d.code == c })]
	return Problem{Code: c, Kind: d.kind, Severity: d.severity, Cause: cause, Remedy: remedy}
}
