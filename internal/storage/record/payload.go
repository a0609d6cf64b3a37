package record

import "errors"

// Decompress returns the contents of data that a client has compressed as it would the records of a batch. It returns
// ErrDecompressedTooLarge if they are longer than limit, which must be positive.
func Decompress(data []byte, codec Codec, limit int) ([]byte, error) {
	s := openStream(payload{data: data, codec: codec, magic: 2}, &readOptions{maxTotal: limit, budget: decompression})
	defer s.close()
	var out []byte
	s.read(int64(limit)+1, func(piece []byte) { out = append(out, piece...) })
	if errors.Is(s.err, ErrDecompressedTooLarge) {
		return nil, ErrDecompressedTooLarge
	}
	if err := s.failure(); err != nil {
		return nil, err
	}
	return out, nil
}
