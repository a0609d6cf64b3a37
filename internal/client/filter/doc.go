// Package filter selects records by text and by an expression. docs/records.md describes the language.
//
// Expressions are parsed by github.com/expr-lang/expr, and evaluated here instead of in its virtual machine. That
// machine has no limit on the number of steps, converts integers to int or float64 in order to compare them, and needs
// each record as Go maps. This evaluator counts its work and memory, computes with exact rational numbers, and reads
// the values of package typed.
package filter
