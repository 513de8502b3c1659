package roomjson

// DeleteSummary describes the operation in the server API and the admin API.
const DeleteSummary = "Delete a room or a track: its messages, settings, review queue and moderation feed. Mutes and bans stay. This cannot be undone."

// DeleteRoom is the request to delete a room.
type DeleteRoom struct {
	Room   string `path:"room"`
	Reason string `query:"reason" doc:"for the audit log, and shown to the room's members"`
}

// DeletedRoom is the response to DeleteRoom.
type DeletedRoom struct {
	Room     string `json:"room"`
	Found    bool   `json:"found" doc:"false: nothing is stored under this name"`
	Messages uint64 `json:"messages" doc:"number of messages that were deleted, including retractions"`
}
