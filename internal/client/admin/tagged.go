package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// A taggedRequest is a request of gregor's own. It travels as JSON in a tagged field of DescribeCluster.
type taggedRequest struct {
	tag     uint32
	body    any
	subject string // what it is about, for error messages

	unsupported error             // the result if the broker does not know the tag
	unanswered  func(error) error // wraps the error of a request that got no response; may be nil
}

// send sends the request only once, because it may be a write, and decodes the result into response.
func (r taggedRequest) send(ctx context.Context, to promptBroker, response any) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(r.body) // its types cannot fail
	req.UnknownTags.Set(r.tag, encoded)
	resp, err := req.RequestWith(ctx, to.broker)
	switch {
	case err != nil && ctx.Err() == nil && lacksRequest(ctx, to, kmsg.DescribeCluster):
		return r.unsupported
	case err != nil && r.unanswered != nil:
		return r.unanswered(err)
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%s during a request about %s (%w); try again", connectionClosed, r.subject, err)
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	encoded, found := extension.Find(&resp.UnknownTags, r.tag)
	if !found {
		return r.unsupported
	}
	if err := json.Unmarshal(encoded, response); err != nil {
		return fmt.Errorf("the broker's response about %s is not valid: %w", r.subject, err)
	}
	return nil
}

// lacksRequest reports whether a broker says that it does not know a request.
func lacksRequest(ctx context.Context, broker kmsg.Requestor, key kmsg.Key) bool {
	resp, err := apiVersions(ctx, broker)
	return err == nil && !hasRequest(resp, key)
}

func hasRequest(resp *kmsg.ApiVersionsResponse, key kmsg.Key) bool {
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
}
