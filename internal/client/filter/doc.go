// Package filter selects records by a substring and by an expression. docs/records.md describes the language.
//
// Expressions are parsed by github.com/expr-lang/expr, and evaluated here instead of in its virtual machine. That
// machine has no limit on the number of steps, converts integers to int or float64 in order to compare them, and needs
// each record's JSON as Go maps. This evaluator counts its work and memory, computes with exact rational numbers, and
// reads only the fields that the expression names.
package filter
