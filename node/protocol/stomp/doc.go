// Package stomp implements the wire format of STOMP 1.0, 1.1 and 1.2 (https://stomp.github.io). It
// provides a decoder, functions that append frames to a buffer, and the negotiation of version and
// heartbeats. It uses no goroutines, clock or sockets. Limits are checked as bytes arrive, before
// memory is allocated for them.
//
// The versions differ as follows:
//
//	                  1.0            1.1          1.2
//	escapes               none           \\ \n \c     \\ \n \c \r
//	end of line           LF or CRLF     LF           LF or CRLF
//	spaces around values  trimmed        kept         kept
//
// These rules apply to all versions:
//
//   - CONNECT and CONNECTED frames are never escaped.
//   - An undefined escape makes the frame malformed, as the specification requires. See
//     [Decoder.SetLenient] for the exception.
//   - If a header is repeated, the first value is used. A line without a colon is a header with an
//     empty value.
//   - The content-length header determines the body length of SEND, MESSAGE and ERROR. Any other
//     body ends at the first NUL.
//   - Line ends between frames are heartbeats. Extra NUL bytes between frames are ignored.
//   - The encoder adds a line end after each frame, because some clients wait for it.
package stomp
