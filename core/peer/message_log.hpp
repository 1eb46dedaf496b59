// Messages as text, for the simulators' logs.
#pragma once
#include <string>

#include "core/peer/message.hpp"

namespace sd::peer {

std::string name_of(ObjectRequest::Op op);
std::string describe(const Version& version);
std::string describe(Origin origin);
std::string describe(const ObjectRequest& request);
std::string describe(const ObjectReply& reply);
std::string describe(const Message& message);

// SD_LOG_MESSAGE stands where a node takes a message of the I/O path, also one of its own. Releases lack it.
#ifdef SD_SIM_BUGS
inline void (*message_log)(NodeId from, NodeId to, const std::string& text) = nullptr;
#define SD_LOG_MESSAGE(from, to, message) \
  (::sd::peer::message_log ? ::sd::peer::message_log(from, to, ::sd::peer::describe(message)) : void())
#else
#define SD_LOG_MESSAGE(from, to, message) static_cast<void>(0)
#endif

}  // namespace sd::peer
