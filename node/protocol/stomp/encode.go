package stomp

import "strconv"

// AppendHeader appends a header line, escaped for version v. It replaces the characters that the
// version cannot represent; see [ReceivedValue].
func AppendHeader(dst []byte, v Version, name, value string) []byte {
	if v == V10 {
		name = safeName(name)
	}
	dst = appendEscaped(dst, v, name)
	dst = append(dst, ':')
	dst = appendEscaped(dst, v, value)
	return append(dst, '\n')
}

// AppendNumber appends a header line with a numeric value. It does not escape name.
func AppendNumber(dst []byte, name string, n int64) []byte {
	dst = append(dst, name...)
	dst = append(dst, ':')
	dst = strconv.AppendInt(dst, n, 10)
	return append(dst, '\n')
}

// AppendCommand appends the command line that starts a frame. Append the headers next, and finish
// with [AppendBody].
func AppendCommand(dst []byte, command string) []byte {
	dst = append(dst, command...)
	return append(dst, '\n')
}

// AppendBody appends the blank line after the headers, the body and the terminating NUL. It also
// adds a line end, because some clients wait for one. If the body can contain NUL, the caller must
// have appended a content-length header.
func AppendBody(dst, body []byte) []byte {
	dst = append(dst, '\n')
	dst = append(dst, body...)
	return append(dst, 0, '\n')
}

// AppendFrame appends a complete frame. It adds a content-length header if the frame has a body and
// lacks that header.
func AppendFrame(dst []byte, v Version, f *Frame) []byte {
	if isConnectCommand(f.Command) {
		v = V10 // the headers of these frames are not escaped, as in STOMP 1.0
	}
	dst = AppendCommand(dst, f.Command)
	for i := range f.Headers {
		dst = AppendHeader(dst, v, f.Headers[i].Name, f.Headers[i].Value)
	}
	if _, ok := f.Lookup("content-length"); !ok && len(f.Body) > 0 {
		dst = AppendNumber(dst, "content-length", int64(len(f.Body)))
	}
	return AppendBody(dst, f.Body)
}
