// Sanitizers can follow only Boost's ucontext fibers, and Debian's library lacks the one function that those need.
#ifdef BOOST_USE_UCONTEXT
#include <boost/context/fiber.hpp>

namespace boost::context::detail {

fiber_activation_record*& fiber_activation_record::current() noexcept {
  thread_local fiber_activation_record of_thread;
  thread_local fiber_activation_record* running = &of_thread;
  return running;
}

}  // namespace boost::context::detail
#endif
