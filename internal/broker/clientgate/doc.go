// Package clientgate holds back the requests of clients until a broker is ready, while the requests of a recovery are
// served.
//
// During startup, a goroutine opens the client listeners for `gregor cluster recover` if the registration takes 3
// seconds.
package clientgate
