// A value of one of many types, kept in place: std::variant for long lists. A std::variant of 90 types costs each file
// that copies or moves one 13 seconds to compile; here a file pays for the types that it names.
#pragma once
#include <algorithm>
#include <array>
#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

namespace sd {

template <typename T, typename... Others>
concept among = (std::is_same_v<T, Others> || ...);

// It always holds a value; after a move, one that was moved from.
template <typename First, typename... Others>
class OneOf {
 public:
  static constexpr std::size_t count = 1 + sizeof...(Others);

  OneOf() : OneOf(First{}) {}
  template <among<First, Others...> T>
  OneOf(T value) : kind_(&kind_of<T>) {
    new (bytes_) T(std::move(value));
  }
  OneOf(const OneOf& other) : kind_(other.kind_) { kind_->copy(bytes_, other.bytes_); }
  OneOf(OneOf&& other) noexcept : kind_(other.kind_) { kind_->move(bytes_, other.bytes_); }
  OneOf& operator=(OneOf other) noexcept {
    std::exchange(kind_, other.kind_)->destroy(bytes_);
    kind_->move(bytes_, other.bytes_);
    return *this;
  }
  ~OneOf() { kind_->destroy(bytes_); }

  // The place of its type in the list, from 0.
  std::size_t index() const { return kind_->index; }
  // True if its type is any of these.
  template <among<First, Others...>... Some>
  bool is() const {
    return ((index() == index_of<Some>()) || ...);
  }
  // Null if its type is another.
  template <typename T>
  T* get_if() {
    return is<T>() ? &as<T>(bytes_) : nullptr;
  }
  template <typename T>
  const T* get_if() const {
    return is<T>() ? &as<const T>(bytes_) : nullptr;
  }
  // Returns f(value), which must be of one type for all.
  auto visit(auto&& f) { return call<First, Others...>(f, bytes_); }
  auto visit(auto&& f) const { return call<const First, const Others...>(f, bytes_); }

  // Calls f.operator()<T>() for each type of the list, in order.
  static void each_type(auto&& f) {
    f.template operator()<First>();
    (f.template operator()<Others>(), ...);
  }
  // Holds a default value of the type at that place from now on. False: there is none.
  bool emplace(std::size_t place) {
    each_type([&]<typename T> {
      if (index_of<T>() == place) *this = T{};
    });
    return place < count;
  }

 private:
  struct Kind {
    std::size_t index;
    void (*copy)(void* to, const void* from);
    void (*move)(void* to, void* from);
    void (*destroy)(void* at);
  };

  template <typename T>
  static consteval std::size_t index_of() {
    constexpr bool same[] = {std::is_same_v<T, First>, std::is_same_v<T, Others>...};
    std::size_t place = 0;
    while (!same[place]) ++place;
    return place;
  }
  template <typename T>
  static T& as(auto* bytes) {
    return *std::launder(reinterpret_cast<T*>(bytes));
  }
  template <typename T>
  static constexpr Kind kind_of{index_of<T>(), [](void* to, const void* from) { new (to) T(as<const T>(from)); },
                                [](void* to, void* from) { new (to) T(std::move(as<T>(from))); },
                                [](void* at) { as<T>(at).~T(); }};
  template <typename T, typename F, typename Byte>
  static auto call_as(F& f, Byte* bytes) {
    return f(as<T>(bytes));
  }
  template <typename... All, typename F, typename Byte>
  auto call(F& f, Byte* bytes) const {
    static constexpr std::array calls{&call_as<All, F, Byte>...};
    return calls[index()](f, bytes);
  }

  const Kind* kind_;
  alignas(std::max({alignof(First),
                    alignof(Others)...})) std::byte bytes_[std::max({sizeof(First), sizeof(Others)...})];
};

}  // namespace sd
