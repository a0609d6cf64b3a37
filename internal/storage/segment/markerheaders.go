package segment

import (
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// MarkerHeaders is for a search for transaction markers in bytes that may be unverified. It calls visit for each batch
// from a position on, until visit returns false. cost is about the number of bytes that the disk reads for the batch.
//
// It verifies the checksum of each batch that is small enough to be a marker, and reads only the header of a larger
// one. A corrupt length can therefore hide a marker, which the caller must detect as a gap in the offsets. Any other
// corruption that it meets is an error, but is not quarantined.
func (s *Segment) MarkerHeaders(position int64, visit func(h BatchHeader, cost int) bool) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	sc := s.scanner(f)
	defer sc.release()
	for last := s.base - 1; ; {
		fr, err := sc.at(position)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = s.follows(fr, last)
		}
		if err == nil {
			err = sc.verifyIfSmall(fr)
		}
		if err != nil {
			return err
		}
		if !visit(sc.header(fr), min(fr.size, maxMarker)) {
			return nil
		}
		position = fr.end()
		last = fr.last
		sc.large = fr.size > maxMarker
	}
}

// verifyIfSmall verifies the checksum of the scanner's current batch if it could be a marker.
func (sc *scanner) verifyIfSmall(fr frame) error {
	if fr.corrupt {
		return ErrCorrupt
	}
	if fr.size > maxMarker {
		return nil
	}
	if fr.end() > sc.start+int64(sc.n) {
		sc.large = false
		if err := sc.fill(fr.position, min(sc.limit-fr.position, max(maxMarker, 2*int64(sc.n)))); err != nil {
			return err
		}
	}
	return record.Batch(sc.block[fr.position-sc.start:][:fr.size]).Verify()
}
