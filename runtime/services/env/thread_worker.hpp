// A Worker with a thread of its own.
#pragma once
#include <memory>

#include "runtime/services/env/task.hpp"

namespace sd::services {

// Its destructor waits for all jobs, so no job may own it.
std::shared_ptr<Worker> make_thread_worker();

}  // namespace sd::services
