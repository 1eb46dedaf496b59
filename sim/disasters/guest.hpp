// Writes to the VDIs in the background, and keeps their images.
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
  void pause();  // waits for the requests in flight
  // Overwrites every cell of these objects, and waits for that. False if a write fails.
  bool fill(Image& image, std::uint32_t first, std::uint32_t end);
  // Writes only some blocks of some objects, and waits likewise.
  bool fill_thinly(Image& image);
  // Sends one change to most objects of the VDI at once. `pause` waits for them.
  void begin_changes(Image& image);
  // Likewise a trim of the last piece of each object, where no cell is.
  void begin_unused_trims(Image& image);
  [[nodiscard]] bool is_idle() const { return !is_busy_ && begun_ == 0; }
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
  Change draw_in(Image& image, std::size_t object, Kind kind);
  void begin(const Change& change);
  void send(const NodeMachine& machine, const Change& change, const std::function<void(bool)>& done);
  void flush_trim(const NodeMachine& machine, const Change& change, Time sent, const std::function<void(bool)>& done);

  Stage& stage_;
  Images& images_;
  Time mean_gap_ = 0;  // 0: paused
  bool is_busy_ = false, is_scheduled_ = false;
  std::uint32_t begun_ = 0;  // and in flight
  std::uint64_t writes_ = 0, failures_ = 0;
  Stamp last_stamp_ = 0;
};

}  // namespace sd::sim::disasters
