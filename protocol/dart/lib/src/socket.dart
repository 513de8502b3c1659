import 'dart:async';
import 'dart:io';

/// Starts to open a WebSocket with the subprotocol `barrage.v1.json`.
typedef SocketOpener = BarrageSocket Function(Uri endpoint);

/// A WebSocket. It must send no pings or keep-alives of its own.
abstract interface class BarrageSocket {
  /// Completes with the incoming messages when the socket is open.
  Future<Stream<Object?>> get opened;

  /// Sends a text message. It is only called after [opened].
  void send(String text);

  /// Closes the socket, or stops opening it.
  void close();
}

/// The WebSocket of `dart:io`.
class IoSocket implements BarrageSocket {
  IoSocket(this._endpoint);

  final Uri _endpoint;
  final _http = HttpClient();
  WebSocket? _socket;
  var _closed = false;

  @override
  late final Future<Stream<Object?>> opened = _open();

  Future<WebSocket> _open() async {
    final socket = await WebSocket.connect('$_endpoint',
        protocols: ['barrage.v1.json'], customClient: _http);
    _socket = socket;
    if (_closed) close();
    return socket;
  }

  @override
  void send(String text) {
    if (_socket?.readyState == WebSocket.open) _socket?.add(text);
  }

  @override
  void close() {
    _closed = true;
    _socket?.close(WebSocketStatus.normalClosure).ignore();
    _http.close(force: true);
  }
}
