// Package bundle writes the archive of `gregor support-bundle`: a ZIP file with the health, configs, metadata, metrics and
// profiles of a cluster.
//
// # Rules
//
//   - The cluster may be broken. No failure ends the collection, and every part that is missing or partial is in the Manifest.
//   - The manifest is written last, and a ZIP file cannot be opened without its end, so an archive that was cut off does not
//     look complete.
//   - The archive has no records: nothing here sends a Fetch request or reads a log directory.
//   - The archive has no secrets. Users, tokens, the environment and command lines are not requested, configs pass through
//     hideSecrets, and all text passes through redact.
//   - Each part is written when it arrives, and few nodes are read at a time, so memory does not grow with the number of nodes.
package bundle
