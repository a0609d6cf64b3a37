// Package typed holds the decoded key or value of a record. Every decoder builds a Value, and display, search, filters
// and export all read it, so they cannot disagree about what a record contains.
//
// # Stored values and their meaning
//
// A Value is a tree of what the format stores: nulls, booleans, numbers, text, enum symbols, bytes, arrays and objects.
// A schema can annotate a stored value with its meaning, as Avro's logical types do:
//
//	stored             annotation                    Kind        Plain form   Readable form
//	7305               days since 1970               Date        7305         "1990-01-01"
//	the bytes 07 d0    a decimal with scale 2        Number      "B9A="       20.00
//	5                  the branch "long" of a union  Number      5            {"@type":"long","value":5}
//
// The methods of Value report the meaning, and Value.Stored returns the value without it. Scripts depend on the Plain
// form, so a new annotation changes only the Readable form.
//
// # Memory
//
// A Builder keeps the tree in one slice without pointers, in the order of a depth-first walk, and all names and text in
// a second slice. A filter reuses its builder, and then decodes a record without allocating. Records are untrusted, so
// the builder limits the depth and the size of the tree.
package typed
