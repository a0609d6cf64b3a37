package remote

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A Layout is a way to name and encode the objects of a segment.
type Layout int8

const (
	// Aiven is the layout of Aiven's tiered storage plugin: PREFIX TOPIC-TOPICID/PARTITION/BASE-ID with the suffixes
	// .log, .indexes and .rsm-manifest.
	Aiven Layout = iota

	// Local is the layout of Kafka's LocalTieredStorage: PREFIX kafka-tiered-storage/TOPIC-PARTITION-TOPICID/BASE-ID
	// with the suffix of each file. The store's root is rsm.config.dir. It has no room for checksums or outcomes.
	Local
)

// Defaults of Options.
const (
	DefaultChunkSize       = 4 << 20
	DefaultCacheSize       = 256 << 20
	DefaultUploadCacheSize = 32 << 20

	defaultCacheRetention  = 10 * time.Minute
	defaultDownloads       = 32
	defaultReadAhead       = 128 << 20
	defaultDownloadTimeout = 2 * time.Minute
)

// Options configure a Storage. The zero value writes plain objects in Aiven's layout. Reading does not depend on the
// options for uploads, because each manifest describes its segment.
type Options struct {
	Layout Layout
	Prefix string // precedes every key; no slash is added

	ChunkSize            int    // unit of compression and encryption in uploads
	Compress             bool   // uploads are compressed with zstd
	CompressionHeuristic bool   // except segments whose first batch is compressed
	EncryptWith          string // ID of the key pair that encrypts uploads, or empty
	UploadCacheSize      int64  // bytes of compressed or encrypted chunks that one upload keeps

	// CustomFields are the fields of the CustomMetadata that Upload returns: REMOTE_SIZE, OBJECT_PREFIX, OBJECT_KEY.
	CustomFields []string

	Keys map[string]KeyPair // by ID

	CacheSize       int64         // bytes of cached chunks, indexes and manifests; downloads may use half as much again
	CacheRetention  time.Duration // an unused item is dropped after one to two such periods; negative: never
	Downloads       int           // concurrent downloads
	ReadAhead       int64         // bytes that are downloaded ahead of one sequential reader at most; negative: none
	DownloadTimeout time.Duration // for one download, including the store's retries
}

func (o *Options) complete() {
	o.ChunkSize = cmp.Or(o.ChunkSize, DefaultChunkSize)
	o.UploadCacheSize = cmp.Or(o.UploadCacheSize, DefaultUploadCacheSize)
	o.CacheSize = cmp.Or(o.CacheSize, DefaultCacheSize)
	o.CacheRetention = cmp.Or(o.CacheRetention, defaultCacheRetention)
	o.Downloads = cmp.Or(o.Downloads, defaultDownloads)
	o.ReadAhead = cmp.Or(o.ReadAhead, defaultReadAhead)
	o.DownloadTimeout = cmp.Or(o.DownloadTimeout, defaultDownloadTimeout)
}

func (o *Options) validate() error {
	transformed := o.Compress || o.EncryptWith != ""
	switch {
	case o.Layout != Aiven && o.Layout != Local:
		return fmt.Errorf("unknown layout %d", o.Layout)
	case o.Layout == Local && (transformed || len(o.CustomFields) > 0):
		return errors.New("the layout of LocalTieredStorage has no compression, encryption or custom metadata")
	case o.ChunkSize < 0 || transformed && o.ChunkSize > maxChunkSize:
		return fmt.Errorf("chunk size %d is not between 1 and %d", o.ChunkSize, maxChunkSize)
	case o.CacheSize < 0 || o.Downloads < 0 || o.DownloadTimeout < 0:
		return errors.New("the cache size, the number of downloads and their timeout must not be negative")
	}
	for _, field := range o.CustomFields {
		if !slices.Contains(customFields(), field) {
			return fmt.Errorf("unknown custom metadata field %q: want one of %v", field, customFields())
		}
	}
	if o.EncryptWith != "" {
		if _, _, err := newEncryption(o.EncryptWith, o.Keys[o.EncryptWith]); err != nil {
			return err
		}
	}
	return nil
}
