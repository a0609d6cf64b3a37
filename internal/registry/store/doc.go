// Package store is the state of the schema registry, which is the replay of the topic _schemas.
//
// # Records
//
// Keys and values are JSON, in the format of Confluent's registry. The member "keytype" of a key is one of:
//
//	SCHEMA           a version of a subject; "deleted": true is a soft delete, and a tombstone is a hard delete
//	DELETE_SUBJECT   soft deletes the versions up to a number that were read before it
//	CLEAR_SUBJECT    forgets the soft-deleted versions of a subject or context; gregor reads it, but writes tombstones
//	CONFIG, MODE     of a subject, a context or the whole registry
//	CONTEXT          declares a context
//	NOOP             is ignored by other registries
//
// Another key type would stop Confluent's reader, so gregor keeps its own facts in the values of NOOP records:
//
//	subject __gregor           the Checkpoint, which is the last record of each batch that gregor writes
//	subject __gregor-id-N      the GUID of the schema that had the ID N before its hard delete
//
// # Rules
//
//   - A key is compared by its meaning. Each spelling of it gets a tombstone, because compaction compares bytes.
//   - A stored text is never printed anew, and unknown members of a value are kept.
//   - A record that is malformed or gives a known ID another schema is skipped, as by Confluent's registry. That is no loss.
//   - A Version and its Content are immutable. The methods of State may be called concurrently.
package store
