package txnindex

import "errors"

// ErrNotReady means that a lookup with ScanPolicy.Short needs a long scan.
var ErrNotReady = errors.New("the broker must scan a segment before it can return these records; retry the fetch")

// A ScanPolicy limits the scans of one reader. The zero value allows every scan.
type ScanPolicy struct {
	// Short rejects work that grows with the size of a segment, with ErrNotReady.
	Short bool

	// Pace, if not nil, is called with the number of bytes that a scan has read, and can stop it with an error. It must
	// not sleep, because other readers may wait for the scan.
	Pace func(bytes int) error
}

// shortScanBytes is how much of a log a reader with ScanPolicy.Short may search.
const shortScanBytes = 256 << 10

// An access is a Log with the policy of the reader that uses it.
type access struct {
	Log
	ScanPolicy
}

// checkLongScan returns ErrNotReady if the policy rejects a step that may read the whole log.
func (sc *scanner) checkLongScan() error {
	if !sc.policy.Short {
		return nil
	}
	var size int64
	for i := range sc.segments {
		size += sc.size(i)
	}
	if size > shortScanBytes {
		return ErrNotReady
	}
	return nil
}
