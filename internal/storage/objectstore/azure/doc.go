// Package azure implements objectstore.Store on Azure Blob Storage, with Microsoft's azblob and azidentity.
//
// The SDK signs the requests, parses the responses and obtains tokens. Its retries and its buffered transfers are not
// used, so that package httpstore gives an outage the same course as with S3, and no object is held in memory. A
// response that is not Azure's, such as a gateway's error page, counts as an outage (response.go).
//
// The package reads Azure's environment variables from the process. It contacts the metadata address of a machine only
// if the configuration or a variable selects the managed identity (credentials.go).
//
// # Responses
//
// A request is repeated after a network error, a stall, a server error, status 408 or 429, or a wrong MD5, with the
// same limits as on S3. Tokens are renewed before they expire, so status 401 counts as wrong credentials. gregor
// follows neither its challenge nor a redirect.
//
// A blob counts as missing only after status 404 with the error code BlobNotFound, and a request has succeeded only if
// the response has x-ms-request-id. A listing has pages of up to 1,000 blobs, and only an empty NextMarker ends it.
//
// # Uploads
//
// An object of more than 25 MiB, or rsm.config.storage.azure.upload.block.size, is staged in at most 50,000 blocks and
// then committed. Azure verifies the MD5 of each block. That MD5 is also a part of the block's ID, so a commit never
// joins the blocks of two writers. The upload of the slower writer can fail, because a commit discards all other staged
// blocks of the blob. Like S3's, the writes are unconditional (docs/decisions/0042).
package azure
