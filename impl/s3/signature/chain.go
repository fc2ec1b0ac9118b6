package signature

import "encoding/hex"

// Verified reports whether an auth filter has passed the correct secret to Proof.Check.
// Signatures in the body cannot be checked before that.
func (s *Signature) Verified() bool { return s.key.Load() != nil }

// VerifyChunk checks the signature of the next chunk, given the SHA-256 of its data. Each
// signature covers the previous one, so chunks cannot be omitted or repeated.
func (s *Signature) VerifyChunk(sum []byte, signature string) bool {
	return s.next(s.stringToSignV4(algorithm+"-PAYLOAD", s.last.signature, hexSum(""), hex.EncodeToString(sum)), signature)
}

// VerifyTrailers checks the signature of the trailers after the last chunk. text has a line
// "name:value" for each, sorted by name.
func (s *Signature) VerifyTrailers(text, signature string) bool {
	return s.next(s.stringToSignV4(algorithm+"-TRAILER", s.last.signature, hexSum(text)), signature)
}

// next reports whether signature is valid for text, the string to sign of a chunk or of the trailers. Either way it
// records both in s.last, from where the next string to sign and Mismatch take them.
func (s *Signature) next(text, signature string) bool {
	s.last = link{text, signature}
	key := s.key.Load()
	return key != nil && equal(signV4(*key, text), signature)
}
