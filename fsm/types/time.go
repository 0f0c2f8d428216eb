package types

// Millis is cluster time in milliseconds since the Unix epoch, or a duration in
// milliseconds. Every time in State is one; none comes from a local clock.
type Millis int64

// Micros is cluster time in microseconds. Each execution leaves State at a time of its own, so that of
// two one is always the older.
type Micros int64

// Micros gives the same time.
func (m Millis) Micros() Micros { return Micros(m) * 1000 }

// Millis gives the time without what is below a millisecond.
func (m Micros) Millis() Millis { return Millis(m / 1000) }
