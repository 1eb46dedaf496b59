// What a guest may rely on between two restarts: no acknowledged write vanishes unless it gets an error. A plain NBD
// client counts each lost connection as a restart. A vhost-user guest and a client that resumes do not.
#include "sim/checkers/checkers.hpp"
#include "sim/guests/guest.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void Guest::begin_session(std::uint64_t position) {
  const bool is_protected = position != 0 && !world_.evil;
  session_ = {.client = is_protected ? model_->open_client() : 0, .position = position, .began = world_.now};
}

void Guest::end_session() { model_->close_client(std::exchange(session_, {}).client); }

bool Guest::resumes() const {
  return world_.config.resumes && !vhost_ && session_.stage != Session::Stage::must_restart;
}

std::optional<Time> Guest::lost_writes_since() const {
  const std::uint64_t lost = world_.checkers->lost_through(export_name_.substr(0, export_name_.find('?')));
  return session_.position != 0 && session_.position <= lost ? std::optional(session_.began) : std::nullopt;
}

// After the first error it retries with a flush, as a file system would. True if it must start nothing else.
bool Guest::restart_if_lost() {
  using enum Session::Stage;
  if (session_.stage == running) return false;
  if (session_.stage == must_restart && vhost_) {
    end_on_vhost("it has lost writes", vhost_->switch_off());
    boot_on_vhost();
  } else if (session_.stage == must_restart) {
    drop("it has lost writes");
  } else if (open_.empty() && can_submit()) {
    issue({OpClass::flush, 0, 0}, false);
    session_.flush = open_.back().id;
    session_.stage = flushing;
    if (!vhost_) world_.network.send(id_, stream_);
    wake(world_.now + timeout_);
  }
  return true;
}

}  // namespace sd::sim
