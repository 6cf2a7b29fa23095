"""Large writes and repairs that core servers forward to each other, over emulated links."""
