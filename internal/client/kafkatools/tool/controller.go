package tool

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ToController sends a request that only the active controller serves, and retries while that role moves. topLevel
// returns the error fields of the response, which become the error.
func ToController[R kmsg.Response](ctx context.Context, call Call, req kmsg.Request, topLevel func(R) (int16, *string)) (R, error) {
	return Do(ctx, call, func(ctx context.Context) (resp R, _ error) {
		untyped, err := call.Request(ctx, req)
		if err != nil {
			return resp, err
		}
		resp = untyped.(R)
		code, message := topLevel(resp)
		if message != nil && *message == "" {
			message = nil
		}
		err = ErrorForCode(code, message)
		if code == kerr.NotController.Code || code == kerr.NotLeaderForPartition.Code {
			err = Retry(err)
		}
		return resp, err
	})
}

// APIVersions returns the API versions and the features of the node that call goes to.
func APIVersions(ctx context.Context, call Call) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", KafkaVersion
	resp, err := req.RequestWith(ctx, call)
	if err != nil {
		return nil, err
	}
	return resp, ErrorForCode(resp.ErrorCode, nil)
}

// UnregisterController removes the registration of a controller.
func (c *Client) UnregisterController(ctx context.Context, id int32) error {
	_, err := ToController(ctx, c.Call("unregisterController"), &kmsg.UnregisterControllerRequest{ControllerID: id},
		func(r *kmsg.UnregisterControllerResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	return err
}
