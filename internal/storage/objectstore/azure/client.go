package azure

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/gregor-kafka/gregor/internal/config"
)

// A client holds methods of the SDK's clients instead of the values. In a program that uses templates, the linker keeps
// every exported method of a type that reflection can reach.
type client struct {
	list func(context.Context, *container.ListBlobsFlatOptions) (container.ListBlobsFlatResponse, error) // one page
	blob func(key string) blobClient
}

type blobClient struct {
	DownloadStream  func(context.Context, *blob.DownloadStreamOptions) (blob.DownloadStreamResponse, error)
	Delete          func(context.Context, *blob.DeleteOptions) (blob.DeleteResponse, error)
	Upload          func(context.Context, io.ReadSeekCloser, *blockblob.UploadOptions) (blockblob.UploadResponse, error)
	StageBlock      func(ctx context.Context, id string, body io.ReadSeekCloser, o *blockblob.StageBlockOptions) (blockblob.StageBlockResponse, error)
	CommitBlockList func(ctx context.Context, ids []string, o *blockblob.CommitBlockListOptions) (blockblob.CommitBlockListResponse, error)
}

// singleAttempts returns the options of an SDK client that leaves the retries to its caller.
func singleAttempts(transport policy.Transporter) azcore.ClientOptions {
	return azcore.ClientOptions{Transport: transport, Retry: policy.RetryOptions{MaxRetries: -1}}
}

// newClient returns a client that authenticates with identity, or else with the secret of c.
func newClient(c *config.Azure, identity azcore.TokenCredential, transport http.RoundTripper) (_ client, err error) {
	options := &container.ClientOptions{ClientOptions: singleAttempts(verifyingTransport{transport})}
	address := c.Endpoint + "/" + c.Container
	var sdk *container.Client
	switch {
	case identity != nil && !strings.HasPrefix(address, "https://"):
		err = errors.New("the token of an identity is sent only over TLS: want an endpoint that starts with https://")
	case identity != nil:
		sdk, err = container.NewClient(address, identity, options)
	case c.SASToken.Reveal() != "":
		sdk, err = container.NewClientWithNoCredential(address+"?"+c.SASToken.Reveal(), options)
	default:
		var key *container.SharedKeyCredential
		if key, err = container.NewSharedKeyCredential(c.Account, c.AccountKey.Reveal()); err == nil {
			sdk, err = container.NewClientWithSharedKeyCredential(address, key, options)
		}
	}
	if err != nil {
		return client{}, err
	}
	return client{
		list: func(ctx context.Context, o *container.ListBlobsFlatOptions) (container.ListBlobsFlatResponse, error) {
			return sdk.NewListBlobsFlatPager(o).NextPage(ctx)
		},
		blob: func(key string) blobClient {
			b := sdk.NewBlockBlobClient(key)
			return blobClient{DownloadStream: b.DownloadStream, Delete: b.Delete, Upload: b.Upload, StageBlock: b.StageBlock, CommitBlockList: b.CommitBlockList}
		},
	}, nil
}
