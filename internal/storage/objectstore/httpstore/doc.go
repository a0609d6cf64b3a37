// Package httpstore has what the clients of object stores need for long transfers over HTTP, whatever their protocol:
//
//   - Every request must make progress, or it is cancelled (transport.go).
//   - A failed request is retried with exponential backoff (retry.go), and its error names the setting to blame
//     (error.go).
//   - A broken download resumes where it broke, and Content-Range decides what a response holds (download.go).
//   - An upload reads its source again for each attempt, and buffers no part in memory (upload.go).
//
// A request is repeated after a network error, a server error, throttling or an expired token, or if it transfers less
// than 32 KiB in 30 seconds. A broker gives up after 7 attempts or 45 seconds. A command that has reached the store
// once gives up after 10 minutes, or --timeout.
package httpstore
