package golden

import "time"

// ReleasedTierSet holds the directories data and tier of node 1, which gregor's release 0bcc617a wrote and shut down cleanly.
// Topic t has unlimited retention, and the values a and b in two segments that are only in the tier. Group g is at offset 1.
const ReleasedTierSet = "gregor-0bcc617a-tiered"

// ReleasedTierTime returns a time shortly after ReleasedTierSet was written.
func ReleasedTierTime() time.Time { return time.Date(2026, time.December, 28, 6, 0, 0, 0, time.UTC) }
