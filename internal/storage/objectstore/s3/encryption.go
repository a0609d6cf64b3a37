package s3

import (
	"net/http"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/gregor-kafka/gregor/internal/config"
)

// serverSide returns the headers for server-side encryption, or nil. They belong on PutObject and CreateMultipartUpload. The
// parts of an upload inherit them, and S3 rejects them on a download.
func serverSide(c *config.S3) encrypt.ServerSide {
	if c.Encryption == "" {
		return nil
	}
	return encryption{c.Encryption, c.KMSKeyID}
}

// An encryption implements encrypt.ServerSide. minio-go's own implementations lack aws:kms:dsse.
type encryption struct{ algorithm, keyID string }

func (e encryption) Type() encrypt.Type {
	if e.algorithm == "AES256" {
		return encrypt.S3
	}
	return encrypt.KMS
}

func (e encryption) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, e.algorithm)
	if e.keyID != "" {
		h.Set(encrypt.SseKmsKeyID, e.keyID)
	}
}

// rejectsEncryption reports whether an error code means that the algorithm or the key of an upload is wrong.
func rejectsEncryption(code string) bool {
	return code == "InvalidEncryptionAlgorithmError" || code == "KMS.NotFoundException" || code == "KMS.InvalidKeyUsageException"
}
