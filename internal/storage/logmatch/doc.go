// Package logmatch decides whether two copies of a log have the same history. Followers, mirrors, the tier, backups and repairs
// read the batches, and all leave the comparison to this package.
//
// Three rules apply:
//
//   - Equal leader epochs prove nothing, because a cluster that returns to a snapshot uses its epochs again. Different ones prove a divergence.
//   - Checksums decide, unless compaction has rewritten a batch. Then only the fields that compaction keeps can differ.
//     A mirror's source may encode its batches again, so different checksums lead to a comparison of the records there.
//   - What cannot be compared is unknown. That is the zero value of each result, and it never shows that a copy is redundant.
package logmatch
