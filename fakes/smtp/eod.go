package smtp

import "bytes"

// eodScanner finds the end of an email's data, <CRLF>.<CRLF>, in a stream. A bare LF ends no line.
// go-smtp gets only [endOfData], never the data: its reader misses an end behind CR CR LF, and two
// readers that disagree would take data for a command (SMTP smuggling).
type eodScanner struct{ state eodState }

type eodState uint8

const (
	eodBeginLine eodState = iota // must be zero: data begins at the beginning of a line
	eodDot
	eodDotCR
	eodCR
	eodData
)

// unstuff copies data from src to dst without the dots that RFC 5321 4.5.2 adds
// at the beginning of lines, and without the terminator. dst must be longer
// than src by one: a CR that might have begun the terminator is given back with
// the byte that shows it did not.
func (s *eodScanner) unstuff(dst, src []byte) (out, in int, end bool) {
	for in < len(src) {
		if s.state == eodData {
			run := bytes.IndexByte(src[in:], '\r')
			if run < 0 {
				run = len(src) - in
			}
			if run > 0 {
				copy(dst[out:], src[in:in+run])
				out, in = out+run, in+run
				continue
			}
		}
		was, c := s.state, src[in]
		in++
		if s.step(c) {
			return out, in, true
		}
		if s.state == eodDot || s.state == eodDotCR {
			continue // not known yet whether it is data
		}
		if was == eodDotCR {
			dst[out] = '\r'
			out++
		}
		dst[out] = c
		out++
	}
	return out, in, false
}

// step takes one byte and reports the end of the data.
func (s *eodScanner) step(c byte) bool {
	was := s.state
	switch {
	case c == '.' && was == eodBeginLine:
		s.state = eodDot
	case c == '\r' && was == eodDot:
		s.state = eodDotCR
	case c == '\r':
		s.state = eodCR
	case c == '\n' && (was == eodCR || was == eodDotCR):
		s.state = eodBeginLine
	default:
		s.state = eodData
	}
	return was == eodDotCR && c == '\n'
}
