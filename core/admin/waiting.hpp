// A request whose answer waits for a result of the backend: to whom it goes, and what it is made of.
#pragma once
#include <cstdint>
#include <functional>
#include <string>

#include "core/admin/backend.hpp"
#include "core/admin/session.hpp"

namespace sd::client {

// A long discard is done in steps, so that nothing waits long behind it.
inline constexpr std::uint64_t zero_step = 64u << 20;

struct Call;

struct Waiting {
  enum class Answer : std::uint8_t { success, data, obj, vdi, check, sources };
  StreamId stream = 0;
  Session::Slot slot = 0;
  Answer answer = Answer::success;
  std::uint8_t copies = 0;        // obj, vdi
  std::uint32_t offset = 0;       // obj
  std::uint32_t length = 0;       // data, sources: that the backend gives
  std::uint32_t padding = 0;      // data: zeros to add
  IoRequest rest;                 // sources: disk and first object; zero: from here on ...
  std::uint64_t rest_length = 0;  // ... so much is still to be done
  std::uint64_t objects = 0;      // check: of the disk
  std::string what;               // for messages: what failed
  std::string without_nodes;      // ... and what to do about not_enough_nodes, if not the usual
  // If set, it continues the request after a success, in place of `answer`. It gets the data of a read.
  std::function<void(Call&, const Payload&)> then;
  bool may_be_gone = false;  // `then` is also called, without data, if the entry no longer exists
};

}  // namespace sd::client
