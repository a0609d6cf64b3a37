// Package rolelog logs how the roles of a broker's replicas change, on a goroutine of its own. The number of lines does
// not depend on the number of partitions.
package rolelog
