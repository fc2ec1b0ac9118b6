package merge

import "time"

// Headers of reservations, by which a proxy creates or deletes a container in two steps: it reserves the
// container on a majority of the primaries with a HEAD, decides by their responses, and then sends the
// PUT or DELETE, or releases the reservation. Python servers ignore these headers.
const (
	// ReserveToCreate and ReserveToDelete carry a token on a HEAD. A server grants one reservation at a
	// time. One to delete also holds back new rows and POSTs, so that the container stays empty. If it has
	// expired and any such request or a majority read has arrived, the DELETE of an S3 bucket or a strongly consistent container gets 412.
	ReserveToCreate = "X-Backend-Reserve-To-Create"
	ReserveToDelete = "X-Backend-Reserve-To-Delete"
	// Release carries the token on the PUT, DELETE or HEAD that ends a reservation.
	Release = "X-Backend-Release-Reservation"
	// Reservation is the server's response: Granted, Busy or NotEmpty. A majority read gets DroppedRows if a
	// row may have timed out recently while a reservation held it back.
	Reservation = "X-Backend-Reservation"
	Granted     = "granted"
	Busy        = "busy"
	NotEmpty    = "not-empty"
	DroppedRows = "dropped-rows"

	// CreateOnly marks a container PUT that must not change an existing container. The proxy responds
	// with 202 if there is one. Otherwise servers discard any metadata of an earlier container. A server that
	// has a live container and no longer holds the reservation responds with 412 instead, as does one
	// that holds the reservation of another request.
	CreateOnly = "X-Backend-Create-Only"
	// DeletedAt and StaleUntil accompany the PUT of a strong container that a quorum has shown to be deleted. They
	// hold the timestamp of the deletion and the newest one that any replica had. Unless a server has created the
	// container again since, it removes the metadata that is no newer than StaleUntil.
	DeletedAt  = "X-Backend-Deleted-At"
	StaleUntil = "X-Backend-Stale-Until"

	// CancelDeletion marks a container POST that keeps a failed DELETE from taking effect later. A server takes X-Timestamp
	// for that of the DELETE, and echoes the header if it has canceled it. A proxy cancels the DELETE that its primaries show, or
	// responds with 404 if that has taken effect. With the value AskAllPrimaries, it responds with 503 if one of them may hide a DELETE.
	CancelDeletion  = "X-Backend-Cancel-Deletion"
	AskAllPrimaries = "all"
	// DeletionPending marks the proxy's response to a failed DELETE that it has not canceled.
	DeletionPending = "X-Backend-Deletion-Pending"

	// CommittedDeletion marks a container DELETE that has committed in the bucket's record. A server stores it whatever rows
	// it has, and sets CommittedDeletionSysmeta to its timestamp. A dry run of the DELETE precedes the commit: it keeps its reservation,
	// and responds with the token in Release. A dry run that has Release only ends that reservation.
	// An object DELETE with this header needs no container.
	CommittedDeletion        = "X-Backend-Committed-Deletion"
	CommittedDeletionSysmeta = "X-Container-Sysmeta-Deletion-Committed"
	CommittedDeletionKey     = "deletion-committed"
	// UnlessStrong marks a container DELETE that has no record. It gets 503 if the container has been created in a strong policy meanwhile.
	UnlessStrong = "X-Backend-Unless-Strong"

	// AppliedStatus is the status that a container PUT or DELETE with a vote would have had if its account server had the account.
	AppliedStatus = "X-Backend-Applied-Status"

	// RequireContainer marks an object PUT or POST, and its row, that must not bring back a deleted container.
	// Its value is "true", or Queued on a row from async_pending.
	RequireContainer = "X-Backend-Require-Container"
	Queued           = "queued"
	// ContainerDeleted marks the refusal of such a row, and the object server's response to the PUT.
	ContainerDeleted = "X-Backend-Container-Deleted"
	// RowPending marks the response to such a PUT if a container server has not answered in time. It
	// may be holding the row back for a deletion.
	RowPending = "X-Backend-Row-Pending"
)

// Lease is how long a reservation lasts if its proxy never ends it.
const Lease = 5 * time.Second
