// Package remote stores log segments as objects and reads them back (Kafka interface RemoteStorageManager). It knows
// the layout of Aiven's plugin, plain, compressed and encrypted, and that of Kafka's LocalTieredStorage. It does not
// know which segments exist; that is recorded in __remote_log_metadata.
//
// # Verification
//
// In Aiven's layout gregor adds a CRC-32C for each chunk and index, and one for the manifest itself. They are in a
// member of the manifest that the plugin ignores. Encrypted objects are authenticated by AES-GCM. The structure of
// every index is checked. Chunk.Verified is false for a log that has neither checksums nor encryption, and for a plain
// block with a wrong checksum, so that a bit flip costs one batch and not the whole block. The caller must verify the
// batches then, and pass a failure to Storage.Reject.
//
// # Cache
//
// Manifests, index pages and chunks share one cache with one size limit. All readers of an item wait for the same
// download, which continues when they give up, so a store that is slower than a fetch's wait still makes progress.
// The number of downloads and their memory are limited, and read-ahead never takes the last quarter of either.
package remote
