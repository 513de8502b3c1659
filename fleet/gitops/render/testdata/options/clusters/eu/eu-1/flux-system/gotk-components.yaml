# components, also for images
