/// A client for Barrage's live rooms. Start with `BarrageClient`.
library;

export 'src/client.dart';
export 'src/client_state.dart';
export 'src/codes.dart';
export 'src/errors.dart';
export 'src/events.dart';
export 'src/message.dart';
export 'src/room.dart';
export 'src/room_handle.dart'
    show RoomHandle, RoomIgnoring, RoomModeration, RoomReplies, RoomReports;
export 'src/room_state.dart';
export 'src/socket.dart' show BarrageSocket, SocketOpener;
export 'src/tokens.dart' show TokenCallback;
