package web

import (
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	tierCacheBytes     = gauge("gregor_tier_cache_bytes", "Memory of the cached chunks, indexes and manifests of remote segments.")
	tierCacheLimit     = gauge("gregor_tier_cache_limit_bytes", "Limit of gregor_tier_cache_bytes: rsm.config.fetch.chunk.cache.size.")
	tierCacheHits      = counter("gregor_tier_cache_hits_total", "Lookups of a chunk, an index or a manifest that the cache has served.")
	tierCacheMisses    = counter("gregor_tier_cache_misses_total", "Lookups of a chunk, an index or a manifest that had to wait for a download.")
	tierCacheEvictions = counter("gregor_tier_cache_evictions_total", "Chunks, indexes and manifests that were dropped because the cache was full.")

	tierDownloads        = counter("gregor_tier_downloads_total", "Downloads into the cache, including read-ahead.")
	tierDownloadErrors   = counter("gregor_tier_download_errors_total", "Downloads into the cache that failed.")
	tierDownloadBytes    = counter("gregor_tier_download_bytes_total", "Bytes that were downloaded, before decryption and decompression.")
	tierDownloadsRunning = gauge("gregor_tier_downloads_running", "Downloads that are running.")
	tierDownloadsWaiting = gauge("gregor_tier_downloads_waiting", "Reads whose downloads are queued because the running ones use the limits.")
)

// TierCache collects the metrics of the cache of remote segments.
func TierCache(storage *remote.Storage) Collector {
	return func(w *metrics.Writer) {
		s := storage.Stats()
		w.Single(tierCacheBytes, s.CacheBytes)
		w.Single(tierCacheLimit, s.CacheSize)
		w.Single(tierCacheHits, s.Hits)
		w.Single(tierCacheMisses, s.Misses)
		w.Single(tierCacheEvictions, s.Evictions)
		w.Single(tierDownloads, s.Requests)
		w.Single(tierDownloadErrors, s.Failures)
		w.Single(tierDownloadBytes, s.DownloadedBytes)
		w.Single(tierDownloadsRunning, int64(s.Downloads))
		w.Single(tierDownloadsWaiting, int64(s.Waiting))
	}
}
