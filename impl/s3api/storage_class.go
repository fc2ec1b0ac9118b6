package s3api

import (
	"cmp"
	"net/http"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// An object's storage class is only a label: the bucket's storage policy determines its
// redundancy. The standard class is not stored.
const (
	storageClassHeader  = "X-Amz-Storage-Class"
	storageClassSysmeta = objectSysmeta + "Storage-Class"

	standardClass = "STANDARD"
	reducedClass  = "REDUCED_REDUNDANCY"
)

// checkStorageClass rejects Amazon's other classes as unsupported, and unknown names as invalid.
func checkStorageClass(class string) error {
	switch class {
	case "", standardClass, reducedClass:
		return nil
	case "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER", "GLACIER_IR", "DEEP_ARCHIVE", "EXPRESS_ONEZONE",
		"OUTPOSTS", "SNOW", "FSX_ONTAP", "FSX_OPENZFS", "AWS_BACKUP_WARM", "AWS_BACKUP_LOW_COST_WARM":
		return s3err.NotImplemented.WithMessage("The storage class %s is not supported. Use %s or %s.", class, standardClass, reducedClass)
	}
	return s3err.InvalidStorageClass.New("StorageClassRequested", class).
		WithMessage("The storage class you specified is not valid. Use %s or %s instead of %q.", standardClass, reducedClass, class)
}

// setStorageClass makes the write r store the requested class.
func (c *call) setStorageClass(r *web.Request) {
	if c.header.Get(storageClassHeader) == reducedClass {
		r.Header.Set(storageClassSysmeta, reducedClass)
	}
}

// storageClassOf returns the class of the object or upload marker with header h.
func storageClassOf(h http.Header) string { return cmp.Or(h.Get(storageClassSysmeta), standardClass) }
