// Package startup derives from the files of a log directory the options with which a broker would load its logs. Both
// `gregor check` and `gregor repair` pass these options to the broker's own recovery, which alone decides which offsets
// are missing. A [View] adds the records that only the journal has. The package changes no file.
package startup
