package avro

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// decimalBytesMax limits the fixed that a decimal is padded to.
const decimalBytesMax = 512

func (n *node) logicalType() string { return n.props.Get("logicalType").Str() }

// parseTime converts a date, a time of day or a timestamp to the number of its logical type. It fails if that would drop
// digits.
func (n *node) parseTime(text string) (_ int64, ok bool) {
	logical, layout := n.logicalType(), ""
	unit := map[string]time.Duration{"millis": time.Millisecond, "micros": time.Microsecond, "nanos": 1}[logical[strings.LastIndexByte(logical, '-')+1:]]
	switch {
	case logical == "date":
		layout, unit = time.DateOnly, 24*time.Hour
	case strings.HasPrefix(logical, "time-"):
		layout, text = time.DateTime, "1970-01-01 "+text
	case strings.HasPrefix(logical, "timestamp-"):
		layout = time.RFC3339
	case strings.HasPrefix(logical, "local-timestamp-"):
		layout = "2006-01-02T15:04:05"
	}
	t, err := time.Parse(layout, text)
	if err != nil || layout == "" || unit == 0 {
		return 0, false
	}
	nanos := new(big.Int).Mul(big.NewInt(t.Unix()), big.NewInt(int64(time.Second)))
	units, rest := nanos.QuoRem(nanos.Add(nanos, big.NewInt(int64(t.Nanosecond()))), big.NewInt(int64(unit)), new(big.Int))
	return units.Int64(), units.IsInt64() && rest.Sign() == 0
}

// decimal returns the unscaled value of a number in two's complement. It fails if that would drop digits.
func (n *node) decimal(v *jsontree.Value) ([]byte, error) {
	scale, _ := n.props.Get("scale").Int(10)
	precision, _ := n.props.Get("precision").Int(32)
	x := v.Rat()
	if x != nil {
		x.Mul(x, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(scale), nil)))
	}
	if x == nil || !x.IsInt() || int64(len(new(big.Int).Abs(x.Num()).String())) > precision {
		return nil, fmt.Errorf("%.60s does not fit into a decimal with precision %d and scale %d", v, precision, scale)
	}
	unscaled, magnitude := x.Num(), x.Num()
	if unscaled.Sign() < 0 {
		magnitude = new(big.Int).Not(unscaled)
	}
	size := max(magnitude.BitLen()/8+1, min(n.size, decimalBytesMax))
	if unscaled.Sign() < 0 {
		unscaled.Add(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return unscaled.FillBytes(make([]byte, size)), nil
}
