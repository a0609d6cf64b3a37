package s3

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
)

const (
	documentHeadSize = 64 << 10 // holds a whole error document
	objectHeadSize   = 64       // is enough to recognize HTML
)

// A verifyingTransport turns every response that S3 would not send into a transport error, which is retried like a broken
// connection. Such responses come from a gateway that cannot reach the store. minio-go would derive a result from their
// status alone, such as NoSuchKey from 404, or a stored object from 200.
type verifyingTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t verifyingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if err := verifyResponse(request, response); err != nil {
		response.Body.Close()
		return nil, err
	}
	return response, nil
}

func verifyResponse(request *http.Request, response *http.Response) error {
	if response.StatusCode/100 == 2 && request.Method == http.MethodGet && request.URL.RawQuery == "" {
		return verifyObject(response)
	}
	head, err := peek(response, documentHeadSize)
	switch {
	case err != nil:
		return err
	case response.StatusCode/100 == 2 && isS3Result(request, head), response.StatusCode/100 != 2 && isS3Error(response, head):
		return nil
	}
	return notS3(response, string(head))
}

func notS3(response *http.Response, detail string) error {
	return fmt.Errorf("unexpected response; check the endpoint, and any gateway or proxy before the store: HTTP %s: %s", response.Status, detail)
}

// verifyObject checks a successful response to GetObject. No object of a tier is an HTML document.
func verifyObject(r *http.Response) error {
	contentType, span := r.Header.Get("Content-Type"), r.Header.Get("Content-Range")
	if contentType == "" && (span == "" || strings.HasPrefix(span, "bytes 0-")) {
		head, err := peek(r, objectHeadSize)
		if err != nil {
			return err
		}
		// http.DetectContentType matches as little as "<a ", with which an encrypted object can start.
		if text := strings.ToLower(strings.TrimSpace(string(head))); strings.HasPrefix(text, "<html>") ||
			strings.HasPrefix(text, "<html ") || strings.HasPrefix(text, "<!doctype html") {
			contentType = "text/html"
		}
	}
	switch {
	case strings.HasPrefix(strings.ToLower(contentType), "text/html"):
		return notS3(r, "an HTML page instead of the object")
	case r.Header.Get("ETag") == "" && !hasRequestID(r):
		return notS3(r, "no ETag")
	case r.StatusCode != http.StatusOK && span == "":
		return notS3(r, "no Content-Range")
	}
	return nil
}

// isS3Result reports whether head can start the body of a successful response to any request except GetObject. The callers
// of minio-go check the fields that they need.
func isS3Result(request *http.Request, head []byte) bool {
	if request.Method == http.MethodPut || request.Method == http.MethodDelete {
		return len(bytes.TrimSpace(head)) == 0
	}
	root := rootElement(head)
	if query := request.URL.Query(); query.Has("list-type") || request.Method == http.MethodGet && query.Has("uploads") {
		return strings.HasPrefix(root, "List")
	}
	return root != "" && !strings.EqualFold(root, "html")
}

// isS3Error reports whether an unsuccessful response is the store's own. Only an error document can state that something
// does not exist.
func isS3Error(r *http.Response, body []byte) bool {
	var document struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	notFound := r.StatusCode == http.StatusNotFound
	if err := xml.Unmarshal(body, &document); err == nil && document.Code != "" {
		return notFound || document.Code != "NoSuchKey"
	}
	return !notFound && (hasRequestID(r) || r.Header.Get("X-Amz-Bucket-Region") != "")
}

func hasRequestID(r *http.Response) bool { return r.Header.Get("X-Amz-Request-Id") != "" }

// rootElement returns the name of the first element of an XML document, or "".
func rootElement(head []byte) string {
	decoder := xml.NewDecoder(bytes.NewReader(head))
	for {
		token, err := decoder.RawToken()
		if err != nil {
			return ""
		}
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
}

// peek returns up to size bytes from the start of a body, and leaves them in the body.
func peek(r *http.Response, size int64) ([]byte, error) {
	head, err := io.ReadAll(io.LimitReader(r.Body, size))
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), r.Body), r.Body}
	return head, err
}
