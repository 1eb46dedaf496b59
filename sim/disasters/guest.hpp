// Writes to the VDIs in the background, one request at a time, and keeps their images.
#pragma once

#include <deque>

#include "sim/disasters/image.hpp"
#include "sim/disasters/stage.hpp"

namespace sd::sim::disasters {

using Images = std::deque<Image>;

class Guest {
 public:
  Guest(Stage& stage, Images& images) : stage_(stage), images_(images) {}

  void resume(Time mean_gap);
  void pause();  // waits for the request in flight
  // Overwrites every cell of these objects, and waits for that. False if a write fails.
  bool fill(Image& image, std::uint32_t first, std::uint32_t end);
  [[nodiscard]] std::uint64_t writes() const { return writes_; }

  bool has_met_disaster = false;
  Time last_failure = 0, last_restart = 0;

 private:
  enum class Kind : std::uint8_t { flushed, unflushed, zeros, trim };
  struct Change {
    Image* image = nullptr;
    std::size_t first = 0, end = 0;  // cells, which are adjacent unless it trims
    Kind kind = Kind::flushed;
  };

  void next();
  Change draw();
  void send(const NodeMachine& machine, const Change& change, const std::function<void(bool)>& done);
  void flush_trim(const NodeMachine& machine, const Change& change, Time sent, const std::function<void(bool)>& done);

  Stage& stage_;
  Images& images_;
  Time mean_gap_ = 0;  // 0: paused
  bool is_busy_ = false, is_scheduled_ = false;
  std::uint64_t writes_ = 0;
  Stamp last_stamp_ = 0;
};

}  // namespace sd::sim::disasters
