package catalog

import (
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// CheckBatch returns an error unless set is one non-transactional batch of well-formed remote log metadata records.
func CheckBatch(set []byte) error {
	b, err := record.First(set)
	if err != nil {
		return err
	}
	if b.Size() != len(set) || b.Magic() != 2 || b.IsTransactional() {
		return errors.New("want one non-transactional batch in message format v2")
	}
	var c change
	for r, err := range b.Records() {
		if err == nil {
			err = c.decode(r.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
