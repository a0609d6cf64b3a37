// Package archtest has the tests that enforce gregor's architecture. It has no code of its own.
//
//   - arch_test.go: the order of the folders, and which of them may import which library
//   - linking_test.go: the public packages link no client code and no unlisted module
//   - api_test.go: the public API matches api.txt
//   - locks_test.go: no network call, metadata commit or unlisted sync happens under a mutex
//   - variables_test.go: brokers in one process share no mutable global state
//   - env_test.go, randomness_test.go: a broker gets files, connections and randomness only from its Env
//   - headers_test.go: no statement is hidden in the header of an if or switch statement
//   - bubbles_test.go: tests start testing/synctest bubbles only through package bubble
//   - destruction_test.go: docs/internals/destruction.md lists each function that deletes or truncates data
//   - journal_test.go: each such function voids the log's journal entries first, or is listed as needing no void
//   - knownbugs_test.go: the tests that docs/internals/guarantees.md, feature-pairs.md and regression-tests.md name exist
//   - markdown_test.go, manual_test.go: pages and doc.go files cite existing pages, headings and code, and no commits;
//     tables are complete
//
// Each rule is a table, in which every exception has a reason. To add a folder to internal, add it to the order in
// arch_test.go. Avoid adding dependencies to the storage packages. docs/internals/dependencies.md gives the reason for
// each library.
package archtest
