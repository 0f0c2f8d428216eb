package types

// Millis is cluster time in milliseconds since the Unix epoch, or a duration in
// milliseconds. Every time in State is one; none comes from a local clock.
type Millis int64

// Micros is cluster time in microseconds. Each archived execution has a unique time, so that their ages are totally
// ordered.
type Micros int64

// Micros converts the time to microseconds.
func (m Millis) Micros() Micros { return Micros(m) * 1000 }

// Millis truncates the time to milliseconds.
func (m Micros) Millis() Millis { return Millis(m / 1000) }
