// Package parallel processes the items of one request concurrently, with a limited number of goroutines.
//
// It is meant for items that each wait for an fsync or a commit: the waits overlap, and the file system can combine
// many syncs into one journal commit.
//
// A Pool runs up to 32 workers per request and 64 in all, until the call returns. Verifications and markers each have a
// pool of 1,024 per request and 4,096 in all.
package parallel
