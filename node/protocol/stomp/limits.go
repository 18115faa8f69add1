package stomp

// Limits bound the frames that a [Decoder] accepts. Sizes are in bytes. The zero value of a field
// selects its default.
type Limits struct {
	Command     int // length of the command line; default 1 KiB
	HeaderLine  int // length of one header line; default 10 KiB
	Headers     int // number of headers; default 1000
	HeaderBytes int // total size of a frame's headers; default 256 KiB
	Body        int // body size; default 16 MiB
	Frame       int // total frame size; by default the sum of the other limits
}

// WithDefaults returns a copy of l in which unset fields have their defaults.
func (l Limits) WithDefaults() Limits {
	set := func(p *int, v int) {
		if *p <= 0 {
			*p = v
		}
	}
	set(&l.Command, 1<<10)
	set(&l.HeaderLine, 10<<10)
	set(&l.Headers, 1000)
	set(&l.HeaderBytes, 256<<10)
	set(&l.Body, 16<<20)
	set(&l.Frame, l.Command+l.HeaderBytes+l.Body+8)
	return l
}

// ConnectLimits returns the limits for a client that has not logged in. They allow a frame of at
// most 16 KiB.
func ConnectLimits() Limits { return Limits{Frame: 16 << 10}.WithDefaults() }
