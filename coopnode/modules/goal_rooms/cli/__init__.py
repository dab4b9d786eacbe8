"""The goal room and testimonial commands."""
