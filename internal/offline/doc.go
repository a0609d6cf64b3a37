// Package offline is the folder of the commands that work on log directories without a broker.
//
//	check, dump          find corruption, and print files; neither writes
//	repair               repairs the log directories of a stopped broker
//	restore              builds the directories of a new cluster from a tier or a backup
//	startup              derives the options with which a broker would load a log, for check and repair
//	files, schema, text  find and read files, decode internal topics, and format the output
package offline
