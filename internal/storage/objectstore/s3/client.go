package s3

import (
	"context"
	"io"
	"iter"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

// A client signs for one region.
//
// It holds methods of minio.Core instead of the value. In a program that uses templates, the linker keeps every
// exported method of a type that reflection can reach, and minio.Core has more than a hundred.
type client struct {
	region string

	GetObject     func(ctx context.Context, bucket, key string, o minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	PutObject     func(ctx context.Context, bucket, key string, r io.Reader, size int64, md5, sha256 string, o minio.PutObjectOptions) (minio.UploadInfo, error)
	ListObjectsV2 func(bucket, prefix, after, token, delimiter string, limit int) (minio.ListBucketV2Result, error)

	RemoveObject          func(ctx context.Context, bucket, key string, o minio.RemoveObjectOptions) error
	RemoveObjectsWithIter func(ctx context.Context, bucket string, objects iter.Seq[minio.ObjectInfo], o minio.RemoveObjectsOptions) (iter.Seq[minio.RemoveObjectResult], error)

	NewMultipartUpload      func(ctx context.Context, bucket, key string, o minio.PutObjectOptions) (string, error)
	PutObjectPart           func(ctx context.Context, bucket, key, id string, part int, r io.Reader, size int64, o minio.PutObjectPartOptions) (minio.ObjectPart, error)
	CompleteMultipartUpload func(ctx context.Context, bucket, key, id string, parts []minio.CompletePart, o minio.PutObjectOptions) (minio.UploadInfo, error)
	AbortMultipartUpload    func(ctx context.Context, bucket, key, id string) error
	ListMultipartUploads    func(ctx context.Context, bucket, prefix, afterKey, afterID, delimiter string, limit int) (minio.ListMultipartUploadsResult, error)
}

func (s *Store) newClient(region string, transport http.RoundTripper) (*client, error) {
	o := &minio.Options{
		Creds: s.credentials, Secure: s.endpoint.Scheme == "https", Region: region, MaxRetries: 1,
		Transport: verifyingTransport{s.withHost(transport, region)}, BucketLookup: minio.BucketLookupPath,
	}
	if s.isVirtualHosted() {
		o.BucketLookup = minio.BucketLookupDNS
	}
	core, err := minio.NewCore(s.endpoint.Host, o)
	if err != nil {
		return nil, err
	}
	core.SetS3EnableDualstack(strings.Contains(s.endpoint.Host, "dualstack.")) // private networks often lack these names
	return &client{
		region:                  region,
		GetObject:               core.GetObject,
		PutObject:               core.PutObject,
		ListObjectsV2:           core.ListObjectsV2,
		RemoveObject:            core.RemoveObject,
		RemoveObjectsWithIter:   core.RemoveObjectsWithIter,
		NewMultipartUpload:      core.NewMultipartUpload,
		PutObjectPart:           core.PutObjectPart,
		CompleteMultipartUpload: core.CompleteMultipartUpload,
		AbortMultipartUpload:    core.AbortMultipartUpload,
		ListMultipartUploads:    core.ListMultipartUploads,
	}, nil
}
