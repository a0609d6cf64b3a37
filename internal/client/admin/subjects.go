package admin

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// ReadableSubjects returns those of the subjects that the user's ACLs cover. It asks the first seed broker, which is a console's own.
func (c *Client) ReadableSubjects(ctx context.Context, subjects []string) (readable []string, _ error) {
	const escapedMax = len(`\u0000`) // for one byte
	for len(subjects) > 0 {
		n, size := 1, len(subjects[0])+1
		for ; n < len(subjects) && size+len(subjects[n]) < extension.ReadableSubjectsBytesMax/escapedMax; n++ {
			size += len(subjects[n]) + 1
		}
		req := taggedRequest{
			tag: extension.ReadableSubjectsTag, body: subjects[:n], subject: "subjects", unsupported: errors.New("the broker cannot apply ACLs to subjects"),
		}
		var part []string
		if err := req.send(ctx, promptBroker{c.kafka.SeedBrokers()[0]}, &part); err != nil {
			return nil, err
		}
		readable, subjects = append(readable, part...), subjects[n:]
	}
	return readable, nil
}
