#include "core/front/client_front.hpp"

namespace sd::front {

void ClientFront::carry_out(StreamEffects& fx) {
  fx.output.insert(fx.output.end(), scratch_.output.begin(), scratch_.output.end());
  fx.close.insert(fx.close.end(), scratch_.close.begin(), scratch_.close.end());
  fx.resume.insert(fx.resume.end(), scratch_.resume.begin(), scratch_.resume.end());
  for (LogLine& line : scratch_.log) fx.log.push_back(std::move(line));
  scratch_.log.clear();
  scratch_.output.clear();
  scratch_.close.clear();
  scratch_.resume.clear();
}

bool ClientFront::on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) {
  service_.on_received(now, stream, bytes, backend_, scratch_);
  carry_out(fx);
  return true;
}

void ClientFront::on_drained(Time, StreamId stream, StreamEffects& fx) {
  service_.on_drained(stream, scratch_);
  carry_out(fx);
}

void ClientFront::tick(Time now, StreamEffects& fx) {
  service_.look_again(now, scratch_);
  service_.on_time(now, scratch_);
  carry_out(fx);
}

void ClientFront::on_closed(Time, StreamId stream, StreamEffects& fx) {
  service_.on_closed(stream, backend_, scratch_);
  carry_out(fx);
}

void ClientFront::on_io(Time, Ticket ticket, IoDone&& done, StreamEffects& fx) {
  service_.on_io(ticket.id, done.status, std::move(done.payload), backend_, scratch_);
  carry_out(fx);
}

void ClientFront::on_proposed(std::uint64_t number, const cluster::Result& result, StreamEffects& fx) {
  service_.on_proposed(number, result, backend_, scratch_);
  carry_out(fx);
}

IoRequest ClientFront::io_of(client::IoRequest&& request) {
  IoRequest io;
  switch (request.kind) {
    case client::IoRequest::Kind::read: io.kind = IoRequest::Kind::read; break;
    case client::IoRequest::Kind::write: io.kind = IoRequest::Kind::write; break;
    case client::IoRequest::Kind::zero: io.kind = IoRequest::Kind::zero; break;
    case client::IoRequest::Kind::flush: io.kind = IoRequest::Kind::flush; break;
    case client::IoRequest::Kind::check: io.kind = IoRequest::Kind::check; break;
    case client::IoRequest::Kind::map: io.kind = IoRequest::Kind::map; break;
    case client::IoRequest::Kind::owners: io.kind = IoRequest::Kind::owners; break;
    case client::IoRequest::Kind::adopt: io.kind = IoRequest::Kind::adopt; break;
    case client::IoRequest::Kind::blocks: io.kind = IoRequest::Kind::blocks; break;
    case client::IoRequest::Kind::layers: io.kind = IoRequest::Kind::layers; break;
    case client::IoRequest::Kind::pages: io.kind = IoRequest::Kind::pages; break;
    case client::IoRequest::Kind::refill: io.kind = IoRequest::Kind::refill; break;
    case client::IoRequest::Kind::losses: io.kind = IoRequest::Kind::losses; break;
  }
  io.vid = request.vid;
  io.offset = request.offset;
  io.length = request.length;
  io.fua = request.fua;
  io.of_heir = request.of_heir;
  io.writes_since = request.writes_since;
  io.payload = std::move(request.data);
  return io;
}

}  // namespace sd::front
