// Package bucketconfig has the XML documents of the bucket settings that are too small for a package of their own:
// versioning and the public access block.
package bucketconfig

import "encoding/xml"

// Versioning is the document of GetBucketVersioning and PutBucketVersioning.
type Versioning struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ VersioningConfiguration"`
	// Status is "Enabled" or "Suspended". It is empty if the bucket has never had versioning.
	Status string `xml:"Status,omitempty"`
}

// PublicAccessBlock is the document of GetPublicAccessBlock and PutPublicAccessBlock.
type PublicAccessBlock struct {
	XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PublicAccessBlockConfiguration"`
	BlockPublicAcls       bool     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ BlockPublicAcls"`
	IgnorePublicAcls      bool     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ IgnorePublicAcls"`
	BlockPublicPolicy     bool     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ BlockPublicPolicy"`
	RestrictPublicBuckets bool     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ RestrictPublicBuckets"`
}
