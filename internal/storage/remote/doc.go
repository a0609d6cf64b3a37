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
//
// Reads that wait for a download, for remote.log.reader.max.pending.tasks or for the fetch quota are served in order of
// arrival, and read-ahead never overtakes them. Under a memory limit, at most one read for each 2 MiB of the cache runs
// at a time.
//
// # Remote indexes
//
// A consumer that seeks into a remote segment needs its offset index, and a lookup by timestamp also needs its time
// index. The broker downloads them in pages of 32 KiB, and checks an entry against the batch that it points to. A
// sequential consumer needs neither index.
//
//	segment of 1 GiB                     requests for one search                                  transaction index
//	----------------                     -----------------------                                  -----------------
//	plain or compressed, with gregor's   1, because the table has the first key and the checksum  in pages
//	  page table in its manifest           of each page
//	without a page table, as from        up to 4 for evenly spread entries, otherwise up to 11    whole
//	  Aiven's plugin
//	in the layout of LocalTieredStorage  a few reads of the file                                  whole
//	encrypted                            1 for the whole index of 2 or 3 MiB, which can only be   whole
//	                                       authenticated whole; at most 4,096 entries are cached
//
// The plugin ignores the page table. If a page is corrupt, the broker reports it and searches the segment from its
// start.
package remote
